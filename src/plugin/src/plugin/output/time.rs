//! Parses times as users type them or copy them from logs. Pure.

use anyhow::Context as _;
use jiff::{
    Span, Timestamp, Zoned,
    civil::{DateTime, Time},
    fmt::{rfc2822, temporal::DateTimeParser},
    tz::TimeZone,
};

/// The instant that `text` means. A time without a zone is in that of `now`.
///
/// # Errors
/// When the text has no known form, or is ambiguous.
pub(crate) fn parse(text: &str, now: &Zoned) -> anyhow::Result<Timestamp> {
    let text = text.trim();
    let time = relative(text, now).or_else(|| absolute(text, now));
    time.with_context(|| {
        format!("'{text}' is not a unique time; use a form such as 2027-01-31T12:00:00Z, '2027-01-31 12:00 UTC', 14:05, -5m or now")
    })
}

/// With milliseconds, which is the precision of `writes` and `undo`.
pub(crate) fn show(time: Timestamp) -> String {
    format!("{time:.3}")
}

/// `now`, or a duration before it: `5m`, `-1h30m`, `now-2d`, `10 minutes ago`.
fn relative(text: &str, now: &Zoned) -> Option<Timestamp> {
    let text = text.to_lowercase();
    if text == "now" {
        return Some(now.timestamp());
    }
    let text = text
        .strip_prefix("now-")
        .or_else(|| text.strip_prefix('-'))
        .unwrap_or(&text);
    // The parser would also take a time of day for a duration.
    let is_duration = text.starts_with(|it: char| it.is_ascii_digit()) && !text.contains(':');
    let span = text.parse::<Span>().ok().filter(|_| is_duration)?;
    Some(now.checked_sub(span.abs()).ok()?.timestamp())
}

fn absolute(text: &str, now: &Zoned) -> Option<Timestamp> {
    if let Some(seconds) = text.strip_prefix('@') {
        return Timestamp::from_second(seconds.parse().ok()?).ok();
    }
    if let Ok(time) = text
        .parse()
        .or_else(|_| rfc2822::parse(text).map(|it| it.timestamp()))
    {
        return Some(time);
    }
    let text = text
        .strip_suffix('Z')
        .map_or_else(|| text.to_owned(), |rest| format!("{rest} UTC"));
    let words: Vec<&str> = text.split_whitespace().collect();
    let (civil, zone) = match *words.as_slice() {
        // The output of `date`.
        [_, month, day, time, zone, year] => {
            let civil =
                DateTime::strptime("%b %d %H:%M:%S %Y", format!("{month} {day} {time} {year}"));
            (civil.ok()?.to_string(), Some(zone))
        }
        // Go prints an abbreviation after the offset.
        [date, time, zone] | [date, time, zone, _] => (format!("{date} {time}"), Some(zone)),
        [time, zone] if !zone.starts_with(|it: char| it.is_ascii_digit()) => {
            (time.to_owned(), Some(zone))
        }
        _ => (words.join(" "), None),
    };
    let zone = match zone {
        None => now.time_zone().clone(),
        Some(name) if ["UTC", "GMT"].contains(&name.to_uppercase().as_str()) => TimeZone::UTC,
        Some(name) => DateTimeParser::new().parse_time_zone(name).ok()?,
    };
    in_zone(&civil, &zone, now.timestamp())
}

/// A date and time, or the last occurrence of a time of day.
fn in_zone(text: &str, zone: &TimeZone, now: Timestamp) -> Option<Timestamp> {
    let instant = |civil: DateTime| zone.to_ambiguous_timestamp(civil).unambiguous().ok();
    if text.contains(':')
        && text
            .chars()
            .all(|it| it.is_ascii_digit() || ":.".contains(it))
    {
        let padding = if text.find(':') == Some(1) { "0" } else { "" };
        let time: Time = format!("{padding}{text}").parse().ok()?;
        let today = zone.to_datetime(now).date();
        let days = [today, today.yesterday().ok()?].into_iter();
        let mut instants = days.map(|day| instant(day.to_datetime(time)));
        return instants.find(|it| it.is_none_or(|it| it <= now))?;
    }
    // The parser would ignore a zone in brackets.
    instant(text.parse().ok().filter(|_| !text.contains('['))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 12:30 UTC, in a zone that is one hour ahead and has summer time.
    fn now() -> Zoned {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        "2027-01-02T12:30:00Z"
            .parse::<Timestamp>()
            .unwrap()
            .to_zoned(zone)
    }

    #[test]
    fn every_usual_form_is_understood() {
        for text in [
            "2027-01-02T12:00:00Z",
            "2027-01-02T13:00:00+01:00",
            "2027-01-02 12:00:00 UTC",
            "2027-01-02 12:00 utc",
            "2027-01-02 12:00:00 +0000",
            "2027-01-02T07:00:00 -05:00",
            "2027-01-02 13:00:00.000 +0100 CET",
            "2027-01-02 13:00",
            "Sat Jan  2 12:00:00 UTC 2027",
            "Sat, 02 Jan 2027 12:00:00 GMT",
            "@1798891200",
            "13:00",
            "13:00:00",
            "12:00Z",
            "7:00 -0500",
            "30m",
            "-30m",
            "now-1800s",
            "30 minutes ago",
        ] {
            assert_eq!(
                parse(text, &now()).unwrap().to_string(),
                "2027-01-02T12:00:00Z",
                "{text}"
            );
        }
    }

    #[test]
    fn times_without_a_date_lie_in_the_past() {
        for (text, expected) in [
            ("now", "2027-01-02T12:30:00Z"),
            ("23:50", "2027-01-01T22:50:00Z"),
            ("1d2h", "2027-01-01T10:30:00Z"),
        ] {
            assert_eq!(parse(text, &now()).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn what_could_mean_two_things_is_refused() {
        for text in [
            "",
            "noon",
            "12",
            "+5m",
            "01/02/2027",
            "12:00+01:00",
            "12:00 Nowhere",
            "2026-10-25 02:30",
        ] {
            assert!(parse(text, &now()).is_err(), "{text}");
        }
    }
}
