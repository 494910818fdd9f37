//! The command line: tries a target for some time, and keeps what showed a bug.

use std::{
    fs,
    io::{self, Write as _},
    panic, process,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use clap::Parser;
use duke_fuzz::{Mutator, TARGETS, Target};

/// The target that is being tried, and its input.
static TRIED: Mutex<Option<(&str, Vec<u8>)>> = Mutex::new(None);

/// Tries whatever a stranger may send, by chance.
#[derive(Debug, Parser)]
#[command(name = "duke-fuzz", version)]
struct Arguments {
    /// What is tried, or one file of it again; everything in turn when not said.
    target: Option<String>,
    /// Only this input.
    input: Option<std::path::PathBuf>,
    /// How long each target is tried.
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Where chance begins.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

fn say(line: &str) {
    // Nobody listens any more: there is nobody to tell.
    drop(writeln!(io::stdout().lock(), "{line}"));
}

/// Has a panic keep the input that is being tried. Release builds do not unwind, so nobody could do that afterwards.
fn keep_culprits() {
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        report(panic);
        let tried = TRIED.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some((target, input)) = tried {
            let path = std::env::temp_dir().join(format!("duke-fuzz-{target}-{}", process::id()));
            say(&match fs::write(&path, input) {
                Ok(()) => format!(
                    "again: cargo run --release -p duke-fuzz -- {target} {}",
                    path.display()
                ),
                Err(error) => format!("cannot keep the input in {}: {error}", path.display()),
            });
        }
    }));
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let known = |name: &str| TARGETS.iter().find(|target| target.name == name);
    let chosen: Vec<&Target> = match &arguments.target {
        None => TARGETS.iter().collect(),
        Some(name) => {
            let names: Vec<&str> = TARGETS.iter().map(|target| target.name).collect();
            let found = known(name).with_context(|| {
                format!("no target is called {name}: there are {}", names.join(", "))
            })?;
            vec![found]
        }
    };
    if let (Some(path), [target]) = (&arguments.input, chosen.as_slice()) {
        (target.run)(&fs::read(path)?);
        return Ok(());
    }
    keep_culprits();
    for target in chosen {
        let span = Duration::from_secs(arguments.seconds);
        attempt(target, span, arguments.seed)?;
    }
    Ok(())
}

/// Tries one target. An input that shows a bug is kept in a file, and ends the program.
fn attempt(target: &Target, span: Duration, seed: u64) -> Result<()> {
    let inputs = target.corpus()?;
    if inputs.is_empty() {
        bail!("{} has no corpus", target.name);
    }
    let (mut mutator, begin, mut count) = (Mutator::new(seed), Instant::now(), 0_u64);
    while begin.elapsed() < span {
        let input = mutator.next(&inputs);
        count += 1;
        *TRIED.lock().unwrap_or_else(PoisonError::into_inner) = Some((target.name, input.clone()));
        (target.run)(&input);
    }
    let rate = count / span.as_secs().max(1);
    say(&format!(
        "{}: {count} inputs, {rate} a second, nothing wrong",
        target.name
    ));
    Ok(())
}
