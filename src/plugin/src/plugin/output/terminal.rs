//! Terminal features: colours, the window's size, and redrawing a screen in place. Output to a file or a pipe stays plain text.

use std::{
    env,
    io::{self, IsTerminal as _},
};

use rustix::termios::tcgetwinsize;

use crate::api::Phase;

/// Whether standard output is a terminal that supports escape sequences.
pub(crate) fn is_there() -> bool {
    io::stdout().is_terminal() && env::var_os("TERM").is_none_or(|kind| kind != "dumb")
}

/// Colours the first line by the phase, if the output is a terminal and `NO_COLOR` is unset or empty.
pub(crate) fn coloured(screen: String, phase: Option<Phase>) -> String {
    if is_there() && env::var_os("NO_COLOR").is_none_or(|word| word.is_empty()) {
        with_headline_coloured(&screen, phase)
    } else {
        screen
    }
}

fn with_headline_coloured(screen: &str, phase: Option<Phase>) -> String {
    const RED: u8 = 31;
    const GREEN: u8 = 32;
    const YELLOW: u8 = 33;
    let colour = match phase {
        Some(Phase::Ready) => GREEN,
        Some(Phase::Invalid | Phase::Degraded | Phase::FailingOver) => RED,
        Some(
            Phase::Pending
            | Phase::Updating
            | Phase::Deleting
            | Phase::Paused
            | Phase::Hibernating
            | Phase::Hibernated
            | Phase::Unknown,
        )
        | None => YELLOW,
    };
    let (headline, rest) = screen.split_once('\n').unwrap_or((screen, ""));
    format!("\x1b[1;{colour}m{headline}\x1b[0m\n{rest}")
}

/// The terminal's columns and rows.
pub(crate) fn size() -> Option<(usize, usize)> {
    let size = tcgetwinsize(io::stdout()).ok()?;
    (size.ws_col > 0).then(|| (size.ws_col.into(), size.ws_row.into()))
}

/// Cuts a screen to the terminal's height, because a screen that is redrawn in place must not scroll.
pub(crate) fn fitted(screen: String) -> String {
    fitted_to(screen, "status")
}

/// Like [`fitted`], and names `command` as the way to see the whole screen.
pub(crate) fn fitted_to(screen: String, command: &str) -> String {
    match size() {
        Some((columns, rows)) => clipped(screen, command, columns, rows),
        None => screen,
    }
}

fn clipped(screen: String, command: &str, columns: usize, rows: usize) -> String {
    let more = format!("… `{command}` shows the rest\n");
    let height = |line: &str| line.chars().count().div_ceil(columns).max(1);
    // The last row is left for the cursor.
    if screen.lines().map(height).sum::<usize>() < rows {
        return screen;
    }
    let mut used = height(&more);
    let fits = |line: &&str| {
        used = used.saturating_add(height(line.trim_end()));
        used < rows
    };
    let lines = screen.split_inclusive('\n').take_while(fits);
    lines.chain([more.as_str()]).collect()
}

/// Adds the escape sequences that draw a screen over the last one. They erase only the remains of that one, to avoid flicker.
pub(crate) fn in_place(screen: &str) -> String {
    format!("\x1b[H{}\x1b[J", screen.replace('\n', "\x1b[K\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_screen_that_is_too_tall_keeps_its_beginning() {
        let screen = format!("head\n\n{}\nlast\n", "x".repeat(50));
        assert_eq!(clipped(screen.clone(), "status", 40, 6), screen);
        assert_eq!(
            clipped(screen, "status", 40, 5),
            "head\n\n… `status` shows the rest\n"
        );
    }

    #[test]
    fn only_the_first_line_has_the_colour_of_the_phase() {
        let screen = |phase| with_headline_coloured("head\nrest\n", phase);
        assert_eq!(screen(Some(Phase::Ready)), "\x1b[1;32mhead\x1b[0m\nrest\n");
        assert!(screen(Some(Phase::Degraded)).starts_with("\x1b[1;31m"));
        assert!(screen(None).starts_with("\x1b[1;33m"));
    }
}
