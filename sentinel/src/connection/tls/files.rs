//! Reads certificate chains and trusted CAs from PEM files. Every error names the file.

use std::fs;
use std::path::Path;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::TlsError;

/// A file's bytes.
pub(super) fn text(path: &Path) -> Result<Vec<u8>, TlsError> {
    fs::read(path).map_err(|source| TlsError::Unreadable {
        path: path.to_owned(),
        source,
    })
}

/// All certificates in a file, of which there must be at least one. A chain has the leaf certificate first.
pub(super) fn chain(path: impl AsRef<Path>) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let path = path.as_ref();
    let nothing = || TlsError::Nothing {
        path: path.to_owned(),
        what: "certificate",
    };
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text(path)?).collect();
    found
        .ok()
        .filter(|found| !found.is_empty())
        .ok_or_else(nothing)
}

/// The trusted CAs from a file, a directory or both.
pub(super) fn authorities(
    file: Option<&str>,
    folder: Option<&str>,
) -> Result<RootCertStore, TlsError> {
    let mut trusted = RootCertStore::empty();
    if let Some(file) = file {
        add(&mut trusted, Path::new(file))?;
    }
    let Some(folder) = folder.map(Path::new) else {
        return Ok(trusted);
    };
    let unreadable = |source| TlsError::Unreadable {
        path: folder.to_owned(),
        source,
    };
    for entry in fs::read_dir(folder).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        if is_hash(&entry.file_name().to_string_lossy()) {
            add(&mut trusted, &entry.path())?;
        }
    }
    if trusted.is_empty() {
        return Err(TlsError::Nothing {
            path: folder.to_owned(),
            what: "certificate under its hash",
        });
    }
    Ok(trusted)
}

fn add(trusted: &mut RootCertStore, path: &Path) -> Result<(), TlsError> {
    for certificate in chain(path)? {
        trusted.add(certificate).map_err(|_| TlsError::Nothing {
            path: path.to_owned(),
            what: "authority's certificate",
        })?;
    }
    Ok(())
}

/// Whether a name has the form `HASH.N`. OpenSSL ignores other files in a CA directory.
fn is_hash(name: &str) -> bool {
    name.split_once('.').is_some_and(|(hash, number)| {
        hash.len() == 8
            && hash.bytes().all(|digit| digit.is_ascii_hexdigit())
            && !number.is_empty()
            && number.bytes().all(|digit| digit.is_ascii_digit())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hashed_names_stand_for_authorities() {
        assert!(is_hash("9d66eef0.0"));
        for other in ["ca.crt", "9d66eef0", "9d66eef0.r0", "9d66eef.0", ".0"] {
            assert!(!is_hash(other), "{other}");
        }
    }
}
