//! Tables with numbers and bars that fit a width, for `memory` and `top`. Pure.

/// The width of a screen that goes to a file or a pipe.
pub(crate) const WIDTH: usize = 80;
/// A bar for the whole has this many characters, and no column is cut to fewer.
const BAR: usize = 10;
const GAP: &str = "  ";

/// Formats columns under headings. Returns nothing if there are no rows.
///
/// A heading that starts with `>` aligns its column to the right. A column of empty cells is left out. Wide columns lose the
/// middle of their cells until the table fits, the first one soonest.
pub(crate) fn chart<const N: usize>(
    headings: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    width: usize,
) -> Option<String> {
    let mut rows: Vec<_> = rows.collect();
    let mut used: Vec<usize> = (0..N).collect();
    used.retain(|column| rows.iter().any(|row| !row[*column].is_empty()));
    used.first()?;
    rows.insert(0, headings.map(|it| it.trim_start_matches('>').to_owned()));
    let widest = |column: &usize| rows.iter().map(|row| row[*column].chars().count()).max();
    let mut widths: Vec<usize> = used.iter().filter_map(widest).collect();
    while widths.iter().sum::<usize>() + GAP.len() * (used.len() - 1) > width
        && let Some(widest) = (0..used.len())
            .filter(|it| widths[*it] > BAR)
            .max_by_key(|it| widths[*it] + BAR * usize::from(*it == 0))
    {
        widths[widest] -= 1;
    }
    let line = |row: &[String; N]| {
        let cells = used.iter().zip(&widths).map(|(&column, &width)| {
            let cell = shortened(&row[column], width);
            if headings[column].starts_with('>') {
                format!("{cell:>width$}")
            } else {
                format!("{cell:width$}")
            }
        });
        cells.collect::<Vec<_>>().join(GAP).trim_end().to_owned() + "\n"
    };
    Some(rows.iter().map(line).collect())
}

fn shortened(text: &str, width: usize) -> String {
    let length = text.chars().count();
    if length <= width {
        return text.to_owned();
    }
    let tail = width / 3;
    let start = text.chars().take(width - tail - 1);
    start
        .chain(['…'])
        .chain(text.chars().skip(length - tail))
        .collect()
}

/// Escapes a name that a client chose to printable ASCII, so that it cannot send control sequences to the terminal.
pub(crate) fn escaped(name: impl AsRef<[u8]>) -> String {
    match name.as_ref() {
        [] => "\"\"".to_owned(),
        bytes => bytes.escape_ascii().to_string(),
    }
}

/// `part` divided by `whole`, or zero.
#[expect(clippy::cast_precision_loss, reason = "the result is for display")]
pub(crate) fn ratio(part: u64, whole: u64) -> f64 {
    if whole == 0 {
        0.0
    } else {
        part as f64 / whole as f64
    }
}

/// Rounds to two decimals, which is enough for JSON.
pub(crate) fn rounded(number: f64) -> f64 {
    (number * 100.0).round() / 100.0
}

pub(crate) fn percent(part: u64, whole: u64) -> String {
    match 100.0 * ratio(part, whole) {
        share if part > 0 && share < 1.0 => "<1%".to_owned(),
        share => format!("{share:.0}%"),
    }
}

pub(crate) fn bar(part: u64, whole: u64) -> String {
    const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
    let length = u128::from(part.min(whole)) * 8 * BAR as u128 / u128::from(whole.max(1));
    let length = usize::try_from(length).unwrap_or(0);
    "█".repeat(length / 8) + EIGHTHS[length % 8]
}

/// A number with commas between its thousands.
pub(crate) fn grouped(number: impl std::fmt::Display) -> String {
    let mut text = format!("{number:.0}");
    for index in (1..text.len()).rev().skip(2).step_by(3) {
        text.insert(index, ',');
    }
    text
}

/// How many times as large one shard's amount is as the average of the others, if that is at least one and a half.
pub(crate) fn imbalance(own: u64, total: u64, shards: usize) -> Option<f64> {
    let others = shards as u64 - 1;
    let factor = ratio(own * others, (total - own).max(1));
    (factor >= 1.5).then(|| rounded(factor))
}

/// Describes an [`imbalance`].
pub(crate) fn uneven(factor: Option<f64>) -> String {
    match factor {
        None => String::new(),
        Some(100.0..) => "uneven".to_owned(),
        Some(factor) => format!("uneven: {factor:.1}x"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_escaped_and_cut_in_the_middle() {
        let name = escaped(b"cache:\x1b[2J\n\xff\xe2\x80\xae:page:*");
        assert_eq!(name, r"cache:\x1b[2J\n\xff\xe2\x80\xae:page:*");
        let rows = [[name, String::new(), "7".to_owned()]].into_iter();
        assert_eq!(
            chart(["KEY", "SHARD", ">SIZE"], rows, 24).unwrap(),
            "KEY                 SIZE\ncache:\\x1b[…page:*     7\n"
        );
        assert_eq!(chart(["KEY"], [].into_iter(), 24), None);
    }

    #[test]
    fn numbers_are_grouped_and_only_a_clear_imbalance_counts() {
        assert_eq!(
            [0, 999, 1000, 12_345_678].map(grouped),
            ["0", "999", "1,000", "12,345,678"]
        );
        assert_eq!(grouped(1234.6), "1,235");
        assert_eq!([bar(1, 4), bar(9, 4), bar(0, 0)], ["██▌", "██████████", ""]);
        let factors = [(14, 34, 3), (30, 50, 3), (9, 9, 1)]
            .map(|(own, total, shards)| imbalance(own, total, shards));
        assert_eq!(factors, [None, Some(3.0), None]);
    }
}
