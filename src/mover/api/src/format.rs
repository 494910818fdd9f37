//! Which servers can read each other's RDB files.

/// The newest RDB version that Redis and Valkey have in common.
const COMMON: u32 = 11;

/// A release series as major and minor version, and the RDB version that it introduced.
type Row = ((u32, u32), u32);

const REDIS: &[Row] = &[
    ((6, 0), 9),
    ((7, 0), 10),
    ((7, 2), COMMON),
    ((7, 4), 12),
    ((8, 6), 13),
    ((8, 8), 14),
    ((8, 10), 15),
    ((8, 12), 17),
];
const VALKEY: &[Row] = &[((7, 2), COMMON), ((9, 0), 80), ((9, 2), 81)];

/// The newest series that the tables cover.
const LAST_REDIS: (u32, u32) = (8, 12);
const LAST_VALKEY: (u32, u32) = (9, 2);

/// An RDB format.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RdbFormat {
    is_valkey: bool,
    version: u32,
    /// Whether the release is newer than the tables, so that its real version may be higher.
    is_minimum: bool,
}

impl RdbFormat {
    /// The format that a release writes. For a release newer than the table, only the family and a minimum are known.
    #[must_use]
    pub fn of_release(is_valkey: bool, version: &str) -> Option<Self> {
        let mut numbers = version.split(['-', '@']).next()?.split('.');
        let major: u32 = numbers.next()?.parse().ok()?;
        // A tag without a minor version points at the newest one.
        let minor = numbers
            .next()
            .map_or(Some(u32::MAX), |it| it.parse().ok())?;
        let (rows, last) = if is_valkey {
            (VALKEY, LAST_VALKEY)
        } else {
            (REDIS, LAST_REDIS)
        };
        let row = rows.iter().rfind(|(first, _)| *first <= (major, minor));
        row.map(|&(_, version)| Self {
            is_valkey,
            version,
            is_minimum: (major, minor) > last,
        })
    }

    /// The format that an image writes. Only tags of `redis` and `valkey` images name a version.
    #[must_use]
    pub fn of_image(image: &str) -> Option<Self> {
        let (name, tag) = image.rsplit('/').next()?.split_once(':')?;
        match name {
            "redis" => Self::of_release(false, tag),
            "valkey" | "valkey-bundle" => Self::of_release(true, tag),
            _ => None,
        }
    }

    /// The format that a file's header names, such as `REDIS0011` or `VALKEY080`.
    #[must_use]
    pub fn of_header(header: &str) -> Option<Self> {
        let valkey = header.strip_prefix("VALKEY");
        let version = valkey.or_else(|| header.strip_prefix("REDIS"))?;
        Some(Self {
            is_valkey: valkey.is_some(),
            version: version.parse().ok()?,
            is_minimum: false,
        })
    }

    /// Whether no release of the given product (Valkey if `is_valkey`, otherwise Redis) reads this format.
    #[must_use]
    pub fn is_foreign_to(self, is_valkey: bool) -> bool {
        self.is_valkey != is_valkey && self.version > COMMON
    }

    /// Whether a server with this format can read the `written` one. An unknown version is no reason to refuse.
    #[must_use]
    pub fn reads(self, written: Self) -> bool {
        (self.is_minimum || written.version <= self.version)
            && !written.is_foreign_to(self.is_valkey)
    }

    /// Whether the mover translates the `written` format for a server with this one: from Redis 7.4 or later, for
    /// Valkey 9 or later.
    #[must_use]
    pub fn reads_translated(self, written: Self) -> bool {
        self.is_valkey && self.version > COMMON && written.is_foreign_to(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_reads_older_formats_of_its_own_family_and_the_common_ones() {
        for (reader, writer, expected) in [
            ("redis:7.4", "redis:8.2", true),
            ("redis:8.2", "redis:8.6", false),
            ("redis:8.8", "redis:8.10", false),
            ("redis:8.8", "redis:8.12", false),
            ("redis:8.10", "redis:8.12", false),
            ("valkey:9.1", "valkey:9.2", false),
            ("valkey:9.2", "valkey:9.1", true),
            ("redis:7.0", "valkey:8.1", false),
            ("redis:7.2", "valkey:8.1", true),
            ("redis:8", "valkey:9.0", false),
            ("valkey:9", "redis:7.2.16-alpine", true),
            ("valkey:9", "redis:7.4", false),
        ] {
            let [reads, written] = [reader, writer].map(|it| RdbFormat::of_image(it).unwrap());
            assert_eq!(reads.reads(written), expected, "{reader} from {writer}");
        }
    }

    #[test]
    fn a_release_newer_than_the_table_may_read_any_format_of_its_family() {
        for (image, header, expected) in [
            ("redis:8.14", "REDIS0018", true),
            ("redis:8.12", "REDIS0017", true),
            ("redis:8.12", "REDIS0018", false),
            ("redis:8.10", "REDIS0016", false),
            ("redis:8", "REDIS0015", true),
            ("redis:8.8.3", "REDIS0015", false),
            ("redis:7", "REDIS0013", false),
            ("redis:8.10", "VALKEY080", false),
            ("valkey:10.0", "VALKEY082", true),
            ("valkey:9.1", "VALKEY081", false),
        ] {
            let written = RdbFormat::of_header(header).unwrap();
            assert_eq!(
                RdbFormat::of_image(image).unwrap().reads(written),
                expected,
                "{image} from {header}"
            );
        }
    }

    #[test]
    fn the_families_share_formats_up_to_version_11() {
        for (header, expected) in [
            ("REDIS0011", [false, false]),
            ("REDIS0012", [false, true]),
            ("VALKEY080", [true, false]),
        ] {
            let format = RdbFormat::of_header(header).unwrap();
            assert_eq!([false, true].map(|it| format.is_foreign_to(it)), expected);
        }
    }
}
