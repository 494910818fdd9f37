//! `cargo verify --record`: puts the tables that suites print into the book.
//!
//! The page says which suites it has a place for. All that stands in such a place is replaced:
//!
//! ```text
//! <!-- measured: outages -->
//! <!-- columns: sentinels=System; p50; max -->
//! …
//! <!-- end -->
//! ```
//!
//! Optional `columns` lines are kept. Each selects, orders and renames the columns of the tables that
//! have all of them. Other tables are recorded whole, so that a renamed column loses no result.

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
/// Starts a line that selects columns.
const COLUMNS: &str = "<!-- columns: ";
/// Cells that suites print, and the book's terms for them.
const TERMS: [(&str, &str); 11] = [
    ("stock", "Sentinel"),
    ("duke", "Duke"),
    ("closed", "managed"),
    ("open", "standalone"),
    ("beside", "not on the master"),
    ("anything", "any"),
    ("orders", "switchovers"),
    ("moves", "switchovers"),
    ("the Dukes", "Sentinel protocol"),
    ("the Service", "Service"),
    ("the Service, anew for each write", "Service, reconnecting"),
];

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

    /// The `columns` lines, followed by the tables in those layouts.
    fn text(&self, layouts: &[&str]) -> String {
        let tables = self.all.iter().map(|table| {
            let narrow = layouts.iter().find_map(|layout| narrowed(table, layout));
            narrow.unwrap_or_else(|| table.join("\n"))
        });
        let kept = layouts.iter().map(|&layout| layout.to_owned());
        kept.chain(tables).map(|block| block + "\n\n").collect()
    }
}

/// The `columns` lines in a suite's section of the page.
fn layouts<'a>(page: &'a str, suite: &str) -> Vec<&'a str> {
    let (_, rest) = page.split_once(&BEGIN.join(suite)).unwrap_or_default();
    let (section, _) = rest.split_once(END).unwrap_or_default();
    section
        .lines()
        .filter(|it| it.starts_with(COLUMNS))
        .collect()
}

/// A table in the given layout; `None` if it lacks one of the columns.
fn narrowed(table: &[String], layout: &str) -> Option<String> {
    let head = table.first()?;
    let (mut indices, mut titles) = (Vec::new(), Vec::new());
    for column in layout
        .strip_prefix(COLUMNS)?
        .strip_suffix(" -->")?
        .split("; ")
    {
        let (name, title) = column.split_once('=').unwrap_or((column, column));
        indices.push(cells(head).position(|cell| cell == name)?);
        titles.push(title);
    }
    let line = |row: &[&str]| format!("| {} |", row.join(" | "));
    let mut lines = vec![line(&titles), format!("|{}", "---|".repeat(titles.len()))];
    for row in table.iter().skip(2) {
        let kept = indices.iter().map(|&index| cells(row).nth(index).map(term));
        lines.push(line(&kept.collect::<Option<Vec<_>>>()?));
    }
    Some(lines.join("\n"))
}

fn cells(row: &str) -> impl Iterator<Item = &str> {
    row.split_terminator('|').skip(1).map(str::trim)
}

fn term(cell: &str) -> &str {
    let known = TERMS.iter().find(|(printed, _)| *printed == cell);
    known.map_or(cell, |(_, term)| term)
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
    let page = read()?;
    let text = format!(
        "{}`cargo verify --record --only {suite}`, {minutes} min on {day}; commit {}; {}.{verdict}\n",
        tables.text(&layouts(&page, suite)),
        commit().as_deref().unwrap_or("unknown"),
        machine()?
    );
    let page = replace(&page, suite, &text)?;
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

/// The checked-out commit, marked if the tree has changes; `None` outside a git checkout.
fn commit() -> Option<String> {
    let mut git = std::process::Command::new("git");
    git.args(["describe", "--always", "--dirty"]);
    let output = git.current_dir(place::workspace()).output().ok()?;
    let name = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| name.trim().to_owned())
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
            tables.text(&[]),
            "| a |\n|---|\n| 1 |\n| 3 |\n\n| b |\n|---|\n| 2 |\n\n"
        );
    }

    #[test]
    fn a_layout_narrows_matching_tables_and_survives_recording() {
        let layout = "<!-- columns: c; =System -->";
        let page = format!("<!-- measured: one -->\n{layout}\n{END}<!-- columns: d -->\n");
        let printed =
            "| | b | c |\n|---|---|---|\n| stock | 1 | 2 |\n\n| c | d |\n|---|---|\n| 3 | 4 |";
        let mut tables = Tables::default();
        printed.lines().for_each(|line| tables.read(line));
        let text = tables.text(&layouts(&page, "one"));
        let expected =
            "| c | System |\n|---|---|\n| 2 | Sentinel |\n\n| c | d |\n|---|---|\n| 3 | 4 |";
        assert_eq!(text, format!("{layout}\n\n{expected}\n\n"));
        let recorded = replace(&page, "one", &text).unwrap();
        assert_eq!(layouts(&recorded, "one"), [layout]);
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
