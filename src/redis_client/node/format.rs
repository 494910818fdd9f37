//! Which servers can read each other's RDB files.

use super::{NodeReport, Product};

/// The newest RDB version that Redis and Valkey have in common.
const COMMON: u32 = 11;

/// The RDB format that a server writes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RdbFormat {
    product: Product,
    version: u32,
}

impl RdbFormat {
    /// The format of a running server.
    pub(crate) fn of(server: &NodeReport) -> Option<Self> {
        Self::of_release(server.product, &server.version)
    }

    /// The format of an image. Only tags of `redis` and `valkey` images name a version.
    pub(crate) fn of_image(image: &str) -> Option<Self> {
        let (name, tag) = image.rsplit('/').next()?.split_once(':')?;
        let product = match name {
            "redis" => Product::Redis,
            "valkey" | "valkey-bundle" => Product::Valkey,
            _ => return None,
        };
        Self::of_release(product, tag)
    }

    /// Whether a server with this format can read the `written` one.
    pub(crate) fn reads(self, written: Self) -> bool {
        written.version <= self.version
            && (self.product == written.product || written.version <= COMMON)
    }

    /// Releases newer than this table count as its last row.
    fn of_release(product: Product, version: &str) -> Option<Self> {
        let mut numbers = version.split(['-', '@']).next()?.split('.');
        let major: u32 = numbers.next()?.parse().ok()?;
        // A tag without a minor version points at the newest one.
        let minor = numbers
            .next()
            .map_or(Some(u32::MAX), |it| it.parse().ok())?;
        let since: &[((u32, u32), u32)] = match product {
            Product::Redis => &[
                ((6, 0), 9),
                ((7, 0), 10),
                ((7, 2), COMMON),
                ((7, 4), 12),
                ((8, 6), 13),
                ((8, 8), 14),
            ],
            Product::Valkey => &[((7, 2), COMMON), ((9, 0), 80)],
        };
        let row = since.iter().rfind(|(first, _)| *first <= (major, minor));
        row.map(|&(_, version)| Self { product, version })
    }
}
