//! Parses cron schedules, in the dialect of a Kubernetes `CronJob`. Pure.

use std::{collections::BTreeSet, ops::RangeInclusive};

use jiff::{ToSpan as _, civil::Date};

const MONTHS: &str = "jan feb mar apr may jun jul aug sep oct nov dec";
const WEEKDAYS: &str = "sun mon tue wed thu fri sat";

/// A schedule of five fields, or a macro such as `@daily`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Schedule {
    /// Minutes after midnight, in ascending order.
    pub(crate) times: Vec<i64>,
    days: BTreeSet<i8>,
    months: BTreeSet<i8>,
    weekdays: BTreeSet<i8>,
    /// Whether both the day of the month and the weekday must match. As in cron, either one suffices if both are restricted.
    needs_both: bool,
    /// A number of days in which the schedule runs twice, if it runs at all.
    horizon: usize,
}

impl Schedule {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = match text {
            "@yearly" | "@annually" => "0 0 1 1 *",
            "@monthly" => "0 0 1 * *",
            "@weekly" => "0 0 * * 0",
            "@daily" | "@midnight" => "0 0 * * *",
            "@hourly" => "0 * * * *",
            other => other,
        };
        let fields: Vec<&str> = text.split_whitespace().collect();
        let [minutes, hours, days, months, weekdays] = fields[..] else {
            return None;
        };
        let (minutes, hours) = (values(minutes, 0..=59, "")?, values(hours, 0..=23, "")?);
        let times = hours.iter().flat_map(|hour| {
            minutes
                .iter()
                .map(move |it| i64::from(*hour) * 60 + i64::from(*it))
        });
        let is_any = |field: &str| field.split(',').any(|it| matches!(it, "*" | "?" | "*/1"));
        let is_weekly = is_any(days) && is_any(months);
        Some(Self {
            times: times.collect(),
            days: values(days, 1..=31, "")?,
            months: values(months, 1..=12, MONTHS)?,
            weekdays: values(weekdays, 0..=6, WEEKDAYS)?,
            needs_both: is_any(days) || is_any(weekdays),
            // Any nine years contain two leap days.
            horizon: if is_weekly { 15 } else { 9 * 366 },
        })
    }

    /// The next days on which the schedule runs, starting at `first`.
    pub(crate) fn days_from(&self, first: Date) -> impl Iterator<Item = Date> {
        let calendar = first.series(1.day()).take(self.horizon);
        calendar.filter(move |date| {
            let day = self.days.contains(&date.day());
            let weekday = date.weekday().to_sunday_zero_offset();
            let weekday = self.weekdays.contains(&weekday);
            let is_due = if self.needs_both {
                day && weekday
            } else {
                day || weekday
            };
            is_due && self.months.contains(&date.month())
        })
    }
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
