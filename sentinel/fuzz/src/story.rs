//! Groups in the simulator's world, to which a [story](duke_sim::story) of any lines happens.

use std::io;

use duke_sim::{
    SECOND,
    story::{Story, script, stories},
};

/// Lines of one story.
const LINES_MAX: usize = 400;
/// Its virtual time, in seconds.
const SECONDS_MAX: u64 = 60;

/// Plays the lines that mean something. Broken promises do not count: with lies and with any order none is made.
pub(crate) fn play(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.lines().take(LINES_MAX);
    let Some(mut story) = lines.find_map(|line| Story::begin(line, None).ok()) else {
        return;
    };
    story.limit(SECONDS_MAX * SECOND);
    for line in lines.flat_map(|line| [line, "probe"]) {
        drop(story.obey(line));
    }
}

/// The scripts of the simulator's own stories.
pub(crate) fn scripts() -> io::Result<Vec<Vec<u8>>> {
    let lines = |story: &str| {
        script(story)
            .flat_map(|line| [line, "\n"])
            .collect::<String>()
    };
    Ok(stories()?.iter().map(|(_, it)| lines(it).into()).collect())
}
