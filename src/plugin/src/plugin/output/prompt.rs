//! Asks the user for confirmation. Without a terminal, a command fails unless `--yes` was passed.

use std::io::{self, IsTerminal as _, Write as _};

use anyhow::{Context as _, ensure};

/// Asks whether to continue, unless `--yes` was passed. Other tasks keep running meanwhile.
pub(crate) async fn agree(yes: bool) -> anyhow::Result<()> {
    if yes {
        return Ok(());
    }
    require_terminal(yes)?;
    let (answer, answered) = tokio::sync::oneshot::channel();
    // The runtime would wait for a blocking task of its own after an interrupt.
    std::thread::spawn(move || answer.send(ask("Continue? [y/N] ")));
    let word = answered.await??.to_lowercase();
    ensure!(
        word == "y" || word == "yes",
        "cancelled; nothing was changed"
    );
    Ok(())
}

/// Fails if a later [`agree`] could not ask.
pub(crate) fn require_terminal(yes: bool) -> anyhow::Result<()> {
    ensure!(
        yes || io::stdin().is_terminal(),
        "standard input is not a terminal; pass --yes to confirm"
    );
    Ok(())
}

pub(crate) fn ask(question: &str) -> anyhow::Result<String> {
    write!(io::stderr(), "{question}").context("asking a question")?;
    let mut line = String::new();
    io::stdin()
        .read_line(&mut line)
        .context("reading an answer")?;
    Ok(line.trim().to_owned())
}
