//! Every input of the corpus, and a few thousand made from it: nothing may be wrong with any.

use duke_fuzz::{Mutator, TARGETS};

/// Inputs made by chance for each target.
const FRESH: usize = 500;

#[test]
fn the_corpus_shows_nothing_wrong() {
    for target in TARGETS {
        let inputs = target.corpus().unwrap();
        assert!(!inputs.is_empty(), "{} has a corpus", target.name);
        for input in &inputs {
            (target.run)(input);
        }
        let mut mutator = Mutator::new(0);
        for _ in 0..FRESH {
            (target.run)(&mutator.next(&inputs));
        }
    }
}
