//! Rewrites the measured sections of the manual. A section stands between `<!-- measured: NAME -->` and `<!-- end -->`.

use std::fs;

use anyhow::{Context as _, Result};

use super::markdown::Table;
use crate::place;

const PAGE: &str = "docs/measurements.md";
/// The section that names the commit and the machine of the whole page.
const ORIGIN: &str = "origin";
const BEGIN: &str = "<!-- measured: ";
const END: &str = "<!-- end -->\n";

/// The result of one benchmark.
#[derive(Debug)]
pub(super) struct Section {
    pub(super) text: String,
    /// What the README repeats, in its section of the same name.
    pub(super) headline: Option<Table>,
    /// The SVG of `docs/picture/NAME-gaps.svg`.
    pub(super) plot: Option<String>,
}

impl Section {
    pub(super) fn of(tables: &[Table]) -> Self {
        let tables: Vec<String> = tables.iter().map(Table::to_string).collect();
        Self {
            text: tables.join("\n"),
            headline: None,
            plot: None,
        }
    }
}

#[derive(Debug)]
pub(super) struct Page {
    /// The sentence that names this run's commit and machine.
    origin: String,
    /// Whether this run measures every table.
    is_whole: bool,
}

impl Page {
    pub(super) fn open(origin: String, is_whole: bool) -> Result<Self> {
        if is_whole {
            rewrite(PAGE, ORIGIN, &origin)?;
        }
        Ok(Self { origin, is_whole })
    }

    /// Records a result. After a failure, an older table stays only if the page's origin still describes it.
    pub(super) fn write(&self, name: &str, method: &str, section: Option<Section>) -> Result<()> {
        let Some(Section {
            text,
            headline,
            plot,
        }) = section
        else {
            return if self.is_whole {
                rewrite(PAGE, name, "The benchmark failed.\n")
            } else {
                Ok(())
            };
        };
        let mut blocks = vec![format!("{method}\n"), text];
        let picture =
            format!("![Write gaps of a Pipeline and of Redis Sentinel](picture/{name}-gaps.svg)\n");
        blocks.extend(plot.is_some().then_some(picture));
        let page = read(PAGE)?;
        if split(&page, ORIGIN)?[1].trim() != self.origin.trim() {
            blocks.push(self.origin.clone());
        }
        rewrite(PAGE, name, &blocks.join("\n"))?;
        if let Some(headline) = headline {
            rewrite("README.md", name, &headline.to_string())?;
        }
        plot.map_or(Ok(()), |svg| {
            store(&format!("docs/picture/{name}-gaps.svg"), &svg)
        })
    }
}

/// The text up to a section's content, that content, and the rest.
fn split<'a>(page: &'a str, name: &str) -> Result<[&'a str; 3]> {
    let marker = format!("{BEGIN}{name} -->\n");
    let parts = || {
        let (before, rest) = page.split_at(page.find(&marker)? + marker.len());
        let (content, after) = rest.split_at(rest.find(END)?);
        (!content.contains(BEGIN)).then_some([before, content, after])
    };
    parts().with_context(|| format!("the lines {marker:?} and {END:?} are missing"))
}

fn rewrite(file: &str, name: &str, text: &str) -> Result<()> {
    let page = read(file)?;
    let [before, _, after] = split(&page, name).context(file.to_owned())?;
    store(file, &format!("{before}\n{text}\n{after}"))
}

fn read(file: &str) -> Result<String> {
    fs::read_to_string(place::workspace().join(file)).with_context(|| format!("reading {file}"))
}

fn store(file: &str, text: &str) -> Result<()> {
    fs::write(place::workspace().join(file), text).with_context(|| format!("writing {file}"))
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::{super::Subject, *};

    #[test]
    fn a_section_ends_before_the_next_one() -> Result<()> {
        let page = |first: &str| format!("x\n{BEGIN}one -->\n{first}{BEGIN}two -->\nb\n{END}y\n");
        let whole = page(&format!("a\n{END}"));
        assert_eq!(
            [split(&whole, "one")?[1], split(&whole, "two")?[1]],
            ["a\n", "b\n"]
        );
        assert_eq!(split(&whole, "one")?.concat(), whole);
        assert!(split(&whole, "three").is_err());
        assert!(split(&page("a\n"), "one").is_err(), "its end is missing");
        Ok(())
    }

    #[test]
    fn the_page_has_exactly_the_sections_that_are_measured() -> Result<()> {
        let (page, subjects) = (read(PAGE)?, Subject::value_variants());
        split(&page, ORIGIN)?;
        for subject in subjects {
            split(&page, &subject.name())?;
        }
        assert_eq!(page.matches(BEGIN).count(), subjects.len() + 1);
        split(&read("README.md")?, &Subject::Failover.name()).map(drop)
    }
}
