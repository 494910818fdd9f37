//! Decides from image tags whether one image is a patch release of another, for automatic updates. No I/O.

/// An image whose tag is a version of two or three numbers, such as `7.2` or `7.2.16-alpine`.
struct Release<'a> {
    /// The repository, major version, minor version and variant, which a patch release keeps.
    series: (&'a str, u32, u32, &'a str),
    patch: Option<u32>,
}

impl<'a> Release<'a> {
    fn of(image: &'a str) -> Option<Self> {
        let (name, tag) = image.split('@').next()?.rsplit_once(':')?;
        let name = name.strip_prefix("docker.io/").unwrap_or(name);
        let name = name.strip_prefix("library/").unwrap_or(name);
        let (version, variant) = tag.split_once('-').unwrap_or((tag, ""));
        let (major, minor, patch) = numbers(version)?;
        let series = (name, major, minor, variant);
        Some(Self { series, patch })
    }
}

fn numbers(version: &str) -> Option<(u32, u32, Option<u32>)> {
    let numbers = version.split('.').map(|it| it.parse().ok());
    let numbers: Vec<u32> = numbers.collect::<Option<_>>()?;
    match numbers[..] {
        [major, minor] => Some((major, minor, None)),
        [major, minor, patch] => Some((major, minor, Some(patch))),
        _ => None,
    }
}

/// Whether the tag is a full version, such as `7.2.16`.
#[must_use]
pub fn is_release(image: &str) -> bool {
    Release::of(image).is_some_and(|it| it.patch.is_some())
}

/// Whether the image has no digest, and a series tag such as `7.2`.
#[must_use]
pub fn is_series(image: &str) -> bool {
    !image.contains('@') && Release::of(image).is_some_and(|it| it.patch.is_none())
}

/// Whether `candidate` is a later release in the series of `image`. Any release is later than a series tag.
#[must_use]
pub fn is_patch_of(candidate: &str, image: &str) -> bool {
    let both = Release::of(candidate).zip(Release::of(image));
    both.is_some_and(|(new, old)| new.series == old.series && new.patch > old.patch)
}

/// The latest offered patch release of `image`. For a series tag, it must be later than the version that is `running`.
#[must_use]
pub fn newest(offered: &[String], image: &str, running: Option<&str>) -> Option<String> {
    let current = Release::of(image)?;
    let floor = current.patch.or_else(|| {
        let (major, minor, patch) = numbers(running?)?;
        patch.filter(|_| (major, minor) == (current.series.1, current.series.2))
    })?;
    let later = offered.iter().filter_map(|candidate| {
        let release = Release::of(candidate).filter(|it| it.series == current.series)?;
        Some((release.patch.filter(|it| *it > floor)?, candidate))
    });
    later.max().map(|(_, candidate)| candidate.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_release_keeps_the_repository_series_and_variant_and_is_later() {
        let offered = [
            "docker.io/library/redis:7.2.9",
            "docker.io/library/redis:7.2.17",
            "redis:7.2.18-alpine",
            "redis:7.4.30",
            "mirror:5000/redis:7.2.20@sha256:00",
        ]
        .map(str::to_owned);
        for (image, running, expected) in [
            ("redis:7.2.8", None, Some(1)),
            ("docker.io/redis:7.2.16", Some("7.2.30"), Some(1)),
            ("redis:7.2.17", None, None),
            ("redis:7.2", Some("7.2.16"), Some(1)),
            ("redis:7.2", Some("7.2.19"), None),
            ("redis:7.2", Some("7.0.1"), None),
            ("redis:7.2", None, None),
            ("redis:7.2.1-alpine", None, Some(2)),
            ("mirror:5000/redis:7.2.16", None, Some(4)),
            ("mirror:5000/redis", Some("7.2.1"), None),
            ("redis:7", Some("7.2.1"), None),
            ("valkey/valkey:7.2.1", None, None),
        ] {
            let found = newest(&offered, image, running);
            assert_eq!(found.as_ref(), expected.map(|it| &offered[it]), "{image}");
            assert!(found.is_none_or(|it| is_patch_of(&it, image)), "{image}");
        }
    }
}
