//! Whether the server of an image can read the RDB files of a running server.

use crate::redis_client::node::{NodeReport, Product};

/// The newest RDB version that Redis and Valkey have in common.
const COMMON: u32 = 11;

/// Whether the image is known not to read what the server writes. Only tags of `redis` and `valkey` images name a version.
pub(super) fn cannot_read(image: &str, server: &NodeReport) -> bool {
    let written = rdb_version(server.product, &server.version);
    let (Some((product, readable)), Some(written)) = (of_image(image), written) else {
        return false;
    };
    written > readable || (product != server.product && written > COMMON)
}

fn of_image(image: &str) -> Option<(Product, u32)> {
    let (name, tag) = image.rsplit('/').next()?.split_once(':')?;
    let product = match name {
        "redis" => Product::Redis,
        "valkey" | "valkey-bundle" => Product::Valkey,
        _ => return None,
    };
    Some((product, rdb_version(product, tag)?))
}

/// The RDB version of a release. Releases newer than this table count as its last row.
fn rdb_version(product: Product, version: &str) -> Option<u32> {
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
    row.map(|(_, version)| *version)
}
