//! Computes the longest interval between two runs of a schedule, in the dialect of a Kubernetes `CronJob`.
//!
//! Unlike the time of the next run, that needs no time zone database.

use std::{collections::BTreeSet, ops::RangeInclusive};

use jiff::{SignedDuration, ToSpan as _, civil::date};

const MONTHS: &str = "jan feb mar apr may jun jul aug sep oct nov dec";
const WEEKDAYS: &str = "sun mon tue wed thu fri sat";
const MINUTES_A_DAY: i64 = 24 * 60;

/// `None` for a schedule that is invalid or does not repeat.
pub(super) fn longest_interval(schedule: &str) -> Option<SignedDuration> {
    let schedule = match schedule {
        "@yearly" | "@annually" => "0 0 1 1 *",
        "@monthly" => "0 0 1 * *",
        "@weekly" => "0 0 * * 0",
        "@daily" | "@midnight" => "0 0 * * *",
        "@hourly" => "0 * * * *",
        other => other,
    };
    if let Some(period) = schedule.strip_prefix("@every ") {
        return period.trim().parse().ok();
    }
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    let [minutes, hours, days, months, weekdays] = fields[..] else {
        return None;
    };
    let (minutes, hours) = (values(minutes, 0..=59, "")?, values(hours, 0..=23, "")?);
    let times = hours.iter().flat_map(|hour| {
        minutes
            .iter()
            .map(move |it| i64::from(*hour) * 60 + i64::from(*it))
    });
    let times: Vec<i64> = times.collect();
    let overnight = longest_day_gap(days, months, weekdays)? * MINUTES_A_DAY
        - (times.last()? - times.first()?);
    Some(SignedDuration::from_mins(
        longest_gap(&times).unwrap_or(0).max(overnight),
    ))
}

fn longest_day_gap(days: &str, months: &str, weekdays: &str) -> Option<i64> {
    let is_any = |field: &str| field.split(',').any(|it| matches!(it, "*" | "?" | "*/1"));
    // If both kinds of day are restricted, either one suffices.
    let needs_both = is_any(days) || is_any(weekdays);
    // Nine years have two leap days.
    let searched = if is_any(days) && is_any(months) {
        15
    } else {
        9 * 366
    };
    let (days, months) = (values(days, 1..=31, "")?, values(months, 1..=12, MONTHS)?);
    let weekdays = values(weekdays, 0..=6, WEEKDAYS)?;
    let calendar = (0..searched).zip(date(2027, 1, 1).series(1.day()));
    let runs = calendar.filter_map(|(index, date)| {
        let (day, weekday) = (
            days.contains(&date.day()),
            weekdays.contains(&date.weekday().to_sunday_zero_offset()),
        );
        let is_due = if needs_both {
            day && weekday
        } else {
            day || weekday
        };
        (is_due && months.contains(&date.month())).then_some(index)
    });
    longest_gap(&runs.collect::<Vec<_>>())
}

fn longest_gap(sorted: &[i64]) -> Option<i64> {
    sorted.windows(2).map(|pair| pair[1] - pair[0]).max()
}

/// The values that a field selects. `names` stand for the first values of `range`.
fn values(field: &str, range: RangeInclusive<i8>, names: &str) -> Option<BTreeSet<i8>> {
    let number = |word: &str| {
        let mut pairs = names.split_whitespace().zip(range.clone());
        let found =
            pairs.find_map(|(name, value)| name.eq_ignore_ascii_case(word).then_some(value));
        found
            .or_else(|| word.parse().ok())
            .filter(|it| range.contains(it))
    };
    let mut all = BTreeSet::new();
    for part in field.split(',') {
        let (span, step) = match part.split_once('/') {
            Some((span, step)) => (span, Some(step.parse().ok().filter(|it| *it > 0)?)),
            None => (part, None),
        };
        let selected = match (span, span.split_once('-')) {
            ("*" | "?", _) => range.clone(),
            (_, Some((first, last))) => number(first)?..=number(last)?,
            (first, None) if step.is_some() => number(first)?..=*range.end(),
            (only, None) => number(only)?..=number(only)?,
        };
        all.extend(selected.step_by(step.unwrap_or(1)));
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_interval_spans_nights_weekends_and_short_months() {
        for (schedule, expected) in [
            ("0 3 * * *", Some("24h")),
            ("*/25 * * * *", Some("25m")),
            ("5/20 8-17 * * ?", Some("14h20m")),
            ("0 1,22 * * *", Some("21h")),
            ("0 3 * * MON-fri", Some("72h")),
            ("0 0 1 * 0", Some("168h")),
            ("0 0 31 * *", Some("1464h")),
            ("0 0 29 feb *", Some("35064h")),
            ("@monthly", Some("744h")),
            ("@every 1h30m", Some("90m")),
            ("0 0 30 2 *", None),
            ("60 * * * *", None),
            ("*/0 * * * *", None),
            ("9-1 * * * *", None),
            ("@sometimes", None),
        ] {
            let expected = expected.map(|it| it.parse().unwrap());
            assert_eq!(longest_interval(schedule), expected, "{schedule}");
        }
    }
}
