//! Formats columns and ages in the style of kubectl, and sizes in binary units. Pure.

use jiff::Timestamp;

/// The space between two columns.
const GAP: &str = "   ";

/// Pads each column to its widest cell. Each row ends with a line break.
pub(crate) fn columns<const N: usize>(rows: &[[String; N]]) -> String {
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..N).map(width).collect();
    let lines = rows.iter().map(|row| {
        let cells = row.iter().zip(&widths);
        let cells: Vec<String> = cells
            .map(|(cell, width)| format!("{cell:width$}"))
            .collect();
        format!("{}\n", cells.join(GAP).trim_end())
    });
    lines.collect()
}

/// Formats columns under headings. `None` if there are no rows.
pub(crate) fn table<const N: usize>(
    headings: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> Option<String> {
    let rows: Vec<_> = [headings.map(str::to_owned)]
        .into_iter()
        .chain(rows)
        .collect();
    (rows.len() > 1).then(|| columns(&rows))
}

/// The time since `then` in its largest unit, as in kubectl's column AGE.
pub(crate) fn age(then: Timestamp, now: Timestamp) -> String {
    let seconds = now.as_second().saturating_sub(then.as_second()).max(0);
    let units = [(86_400, 'd', 2), (3_600, 'h', 3), (60, 'm', 2)];
    let fits = units
        .iter()
        .find(|(length, _, least)| seconds >= length * least);
    fits.map_or_else(
        || format!("{seconds}s"),
        |(length, unit, _)| format!("{}{unit}", seconds / length),
    )
}

/// A size in the largest unit that leaves two digits.
pub(crate) fn size(bytes: u64) -> String {
    let mut units = [(30, "GiB"), (20, "MiB"), (10, "KiB")].into_iter();
    let (shift, unit) = units
        .find(|(shift, _)| bytes >> shift >= 10)
        .unwrap_or((0_u32, "B"));
    format!("{} {unit}", bytes >> shift)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_are_told_as_kubectl_tells_them() {
        let now: Timestamp = "2026-12-20T12:00:00Z".parse().unwrap();
        for (then, told) in [
            ("2026-12-20T11:58:01Z", "119s"),
            ("2026-12-20T11:58:00Z", "2m"),
            ("2026-12-20T09:00:01Z", "179m"),
            ("2026-12-20T09:00:00Z", "3h"),
            ("2026-12-18T12:00:00Z", "2d"),
            ("2026-12-20T12:00:05Z", "0s"),
        ] {
            assert_eq!(age(then.parse().unwrap(), now), told, "{then}");
        }
    }
}
