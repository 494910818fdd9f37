//! The server release series that each version of a chart installs by default.

use super::known_chart::KnownChart;

type Version = [u32; 3];

/// The first chart version of each series, in ascending order. An empty series marks the end of what is known.
fn history(chart: KnownChart) -> &'static [(Version, &'static str)] {
    match chart {
        KnownChart::BitnamiRedis => &[
            ([10, 6, 13], "6.0"),
            ([13, 0, 0], "6.2"),
            ([17, 0, 0], "7.0"),
            ([17, 15, 4], "7.2"),
            ([17, 17, 1], "7.0"),
            ([18, 0, 0], "7.2"),
            ([20, 0, 0], "7.4"),
            ([21, 0, 0], "8.0"),
            ([22, 0, 0], "8.2"),
            ([23, 0, 0], ""),
        ],
        KnownChart::BitnamiValkey | KnownChart::BitnamiValkeyCluster => &[
            ([0, 1, 0], "7.2"),
            ([1, 0, 0], "8.0"),
            ([3, 0, 0], "8.1"),
            ([4, 0, 0], ""),
        ],
        KnownChart::BitnamiRedisCluster => &[
            ([2, 0, 15], "6.0"),
            ([5, 0, 0], "6.2"),
            ([8, 0, 0], "7.0"),
            // The last releases of 8.x alternate between 7.0 and 7.2.
            ([8, 6, 13], "7.2"),
            ([11, 0, 0], "7.4"),
            ([12, 0, 0], "8.0"),
            ([13, 0, 0], "8.2"),
            ([14, 0, 0], ""),
        ],
        KnownChart::RedisHa => &[
            ([4, 10, 0], "6.0"),
            ([4, 13, 0], "6.2"),
            ([4, 22, 0], "7.0"),
            ([4, 26, 0], "7.2"),
            ([4, 34, 2], "8.2"),
            ([4, 38, 0], "8.8"),
            ([4, 40, 0], ""),
        ],
        KnownChart::Valkey => &[
            ([0, 1, 0], "8.1"),
            ([0, 9, 0], "9.0"),
            ([0, 10, 0], "9.1"),
            ([1, 1, 0], "9.2"),
            ([1, 2, 0], ""),
        ],
        KnownChart::OtRedis | KnownChart::OtReplication | KnownChart::OtCluster => {
            &[([0, 15, 0], "7.0"), ([0, 18, 0], "")]
        }
    }
}

/// The series that a chart version installs. A range has one only if all its versions agree.
pub(super) fn series(chart: KnownChart, version: &str) -> Option<&'static str> {
    let (low, high) = bounds(version)?;
    let entry = |version: Version| history(chart).iter().rfind(|(first, _)| *first <= version);
    let (_, series) = entry(low).filter(|it| Some(*it) == entry(high))?;
    Some(*series).filter(|it| !it.is_empty())
}

/// The major version of a chart. A range has one only if all its versions agree.
pub(super) fn major(version: &str) -> Option<u32> {
    let (low, high) = bounds(version)?;
    (low[0] == high[0]).then_some(low[0])
}

/// The lowest and highest version that `1.2.3`, `1.2.x`, `~1.2.3` or `^1.2.3` admits.
fn bounds(range: &str) -> Option<(Version, Version)> {
    let range = Some(range.trim()).filter(|it| !it.contains([' ', '|', ',']))?;
    let version = range.trim_start_matches(['^', '~', '=', 'v']);
    // Flux appends the digest as build metadata.
    let parts = version.split('+').next()?.split('.');
    let parts = parts.take_while(|part| !["x", "X", "*"].contains(part));
    let numbers: Vec<u32> = parts.map(|it| it.parse().ok()).collect::<Option<_>>()?;
    let fixed = match range.chars().next()? {
        '^' if numbers.first() != Some(&0) => 1,
        '^' | '~' => 2,
        _ => 3,
    };
    let (mut low, mut high) = ([0; 3], [u32::MAX; 3]);
    for (index, number) in numbers.into_iter().take(3).enumerate() {
        low[index] = number;
        if index < fixed {
            high[index] = number;
        }
    }
    Some((low, high))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_versions_with_one_known_series_have_one() {
        for (version, expected) in [
            ("19.6.4", Some("7.2")),
            ("20.0.0+4c1f", Some("7.4")),
            ("20.x", Some("7.4")),
            ("^21.1.0", Some("8.0")),
            ("~17.3", Some("7.0")),
            ("17.*", None),
            (">=18.0.0", None),
            ("18.x || 20.x", None),
            ("*", None),
            ("", None),
            ("HEAD", None),
            ("99.0.0", None),
        ] {
            assert_eq!(
                series(KnownChart::BitnamiRedis, version),
                expected,
                "{version}"
            );
        }
        assert_eq!(series(KnownChart::Valkey, "^0.9.1"), Some("9.0"));
    }
}
