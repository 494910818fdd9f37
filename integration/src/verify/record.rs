//! `cargo verify --record`: puts the tables that suites print into the book.
//!
//! The page says which suites it has a place for. All that stands in such a place is replaced:
//!
//! ```text
//! <!-- measured: outages -->
//! …
//! <!-- end -->
//! ```

use std::{fs, path::PathBuf, thread::available_parallelism, time::Duration};

use anyhow::{Context, Result, ensure};
use jiff::Zoned;
use tokio::process::Command;

use crate::{place, process};

/// The page, from the top of the repository.
const PAGE: &str = "docs/measurements.md";
/// What stands before and behind a suite's name where its place begins.
const BEGIN: [&str; 2] = ["<!-- measured: ", " -->\n"];
/// Where a place ends.
const END: &str = "<!-- end -->\n";

/// The Markdown tables in what a suite prints. Those with the same head are one.
#[derive(Debug, Default)]
pub(super) struct Tables {
    /// Each as its lines, the head first.
    all: Vec<Vec<String>>,
    /// Which one the last line belonged to.
    open: Option<usize>,
}

impl Tables {
    /// Takes what a suite prints, line by line.
    pub(super) fn read(&mut self, line: &str) {
        if !line.starts_with('|') {
            self.open = None;
            return;
        }
        if let Some(table) = self.open.and_then(|open| self.all.get_mut(open)) {
            let is_rule_again = table.len() > 1 && line.starts_with("|-");
            table.extend((!is_rule_again).then(|| line.to_owned()));
            return;
        }
        let has_head = |table: &Vec<String>| table.first().is_some_and(|head| head == line);
        self.open = self.all.iter().position(has_head).or(Some(self.all.len()));
        if self.open == Some(self.all.len()) {
            self.all.push(vec![line.to_owned()]);
        }
    }

    fn text(&self) -> String {
        let tables = self.all.iter().map(|table| table.join("\n") + "\n\n");
        tables.collect()
    }
}

/// The suites that the page has a place for.
pub(super) fn suites() -> Result<Vec<String>> {
    let ([before, behind], page) = (BEGIN, read()?);
    let name = |rest: &str| Some(rest.split_once(behind)?.0.to_owned());
    Ok(page.split(before).skip(1).filter_map(name).collect())
}

/// Writes a suite's tables into its place, with when and where they were measured, and whether the suite has passed.
pub(super) fn write(suite: &str, tables: &Tables, took: Duration, has_passed: bool) -> Result<()> {
    ensure!(
        !tables.all.is_empty(),
        "{suite} has printed no table: {PAGE} keeps the one it has"
    );
    let (day, minutes) = (Zoned::now().date(), took.as_secs().div_ceil(60));
    let verdict = if has_passed {
        ""
    } else {
        " **The suite failed.**"
    };
    let text = format!(
        "{}`cargo verify --record --only {suite}`, {minutes} min on {day}; {}.{verdict}\n",
        tables.text(),
        machine()?
    );
    let page = replace(&read()?, suite, &text)?;
    fs::write(path(), page).with_context(|| format!("writing {PAGE}"))
}

/// Draws the page's pictures anew from its tables.
pub(super) async fn redraw() -> Result<()> {
    let mut command = Command::new("cargo");
    process::by_hand(&mut command)
        .args("test --workspace --locked --test generated plots".split(' '))
        .env("UPDATE", "1")
        .current_dir(place::workspace());
    process::run(&mut command).await.map(drop)
}

/// The page with another text in a suite's place.
fn replace(page: &str, suite: &str, text: &str) -> Result<String> {
    let begin = BEGIN.join(suite);
    let parts = page.split_once(&begin).and_then(|(before, rest)| {
        let (place, behind) = rest.split_once(END)?;
        (!place.contains(BEGIN[0])).then_some((before, behind))
    });
    let (before, behind) =
        parts.with_context(|| format!("{PAGE} needs the lines {begin:?} and {END:?}"))?;
    Ok(format!("{before}{begin}\n{text}\n{END}{behind}"))
}

/// How many processors this machine has, and which.
fn machine() -> Result<String> {
    let told = fs::read_to_string("/proc/cpuinfo").context("reading what processors there are")?;
    let mut fields = told.lines().filter_map(|line| line.split_once(':'));
    let model =
        fields.find_map(|(name, value)| (name.trim() == "model name").then(|| value.trim()));
    let cores = available_parallelism()?;
    Ok(format!(
        "{cores} cores of {}",
        model.unwrap_or(std::env::consts::ARCH)
    ))
}

fn read() -> Result<String> {
    fs::read_to_string(path()).with_context(|| format!("reading {PAGE}"))
}

fn path() -> PathBuf {
    place::workspace().join(PAGE)
}

#[cfg(test)]
mod tests {
    use super::{super::suite::SUITES, *};

    #[test]
    fn rows_under_the_same_head_come_together() {
        let printed =
            "test one ...\n| a |\n|---|\n| 1 |\n\n| b |\n|---|\n| 2 |\nok\n| a |\n|---|\n| 3 |";
        let mut tables = Tables::default();
        printed.lines().for_each(|line| tables.read(line));
        assert_eq!(
            tables.text(),
            "| a |\n|---|\n| 1 |\n| 3 |\n\n| b |\n|---|\n| 2 |\n\n"
        );
    }

    #[test]
    fn nothing_but_the_suites_own_place_is_replaced() {
        let page = |one: &str| {
            format!("x\n<!-- measured: one -->\n{one}<!-- measured: two -->\nb\n{END}y\n")
        };
        let whole = page(&format!("a\n{END}"));
        let replaced = replace(&whole, "one", "new\n").unwrap();
        assert_eq!(replaced, page(&format!("\nnew\n\n{END}")));
        assert!(replace(&whole, "three", "").is_err());
        assert!(
            replace(&page("a\n"), "one", "").is_err(),
            "its end is missing"
        );
    }

    #[test]
    fn each_place_in_the_book_is_that_of_a_suite() {
        let places = suites().unwrap();
        assert!(!places.is_empty());
        for place in places {
            assert!(SUITES.iter().any(|suite| suite.name == place), "{place}");
            replace(&read().unwrap(), &place, "").unwrap();
        }
    }
}
