//! Reads private keys from PEM files, unencrypted or encrypted with a pass phrase.
//!
//! Only PKCS #8 with PBES2 can be decrypted, which OpenSSL has written since 1.1. The error for an older scheme gives the command
//! that converts the key. No error contains the pass phrase.

use std::path::Path;

use pkcs8::{EncryptedPrivateKeyInfoRef, Error, pkcs5};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};

use super::{TlsError, files};

/// The PEM label of an encrypted PKCS #8 key.
const ENCRYPTED: &str = "ENCRYPTED PRIVATE KEY";

/// The pass phrase of a key, and the directive that sets it.
#[derive(Clone, Copy)]
pub(super) struct Phrase<'a> {
    pub(super) directive: &'static str,
    pub(super) value: Option<&'a str>,
}

/// The first private key in a file. As in Redis Sentinel, the pass phrase is ignored if the key is unencrypted.
pub(super) fn read(path: &Path, phrase: Phrase<'_>) -> Result<PrivateKeyDer<'static>, TlsError> {
    let text = files::text(path)?;
    let nothing = || TlsError::Nothing {
        path: path.to_owned(),
        what: "private key",
    };
    let encryption = Encryption::of(&text);
    if encryption == Encryption::None {
        return PrivateKeyDer::from_pem_slice(&text).map_err(|_| nothing());
    }
    let unknown = || TlsError::UnknownEncryption(path.to_owned());
    if encryption == Encryption::Traditional {
        return Err(unknown());
    }
    let sections = pem::parse_many(&text).map_err(|_| nothing())?;
    let section = sections.iter().find(|section| section.tag() == ENCRYPTED);
    let section = section.ok_or_else(nothing)?;
    let locked = EncryptedPrivateKeyInfoRef::try_from(section.contents());
    let locked = locked.map_err(|_| unknown())?;
    if locked.encryption_algorithm.pbes2().is_none() {
        return Err(unknown());
    }
    let Phrase { directive, value } = phrase;
    let phrase = value.ok_or_else(|| TlsError::Encrypted {
        path: path.to_owned(),
        directive,
    })?;
    let opened = locked.decrypt(phrase).map_err(|error| {
        if let Error::EncryptedPrivateKey(reason) = error
            && reason != pkcs5::Error::DecryptFailed
        {
            return unknown();
        }
        // A wrong phrase yields random bytes. These can have valid padding by chance, and then fail to parse as a key.
        TlsError::WrongPhrase {
            path: path.to_owned(),
            directive,
        }
    })?;
    Ok(PrivatePkcs8KeyDer::from(opened.as_bytes().to_vec()).into())
}

/// How the first private key of a file is encrypted.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Encryption {
    /// The key is unencrypted, or the file has none.
    None,
    /// PKCS #8, which has its own PEM label.
    Pkcs8,
    /// OpenSSL's traditional format, marked by a `Proc-Type` header.
    Traditional,
}

impl Encryption {
    fn of(text: &[u8]) -> Self {
        let text = String::from_utf8_lossy(text);
        let mut lines = text.lines().map(str::trim);
        let label = lines.find_map(|line| {
            let label = line.strip_prefix("-----BEGIN ")?.strip_suffix("-----")?;
            label.ends_with("PRIVATE KEY").then_some(label)
        });
        let header = lines.next().unwrap_or_default();
        match label {
            Some(ENCRYPTED) => Self::Pkcs8,
            Some(_) if header.starts_with("Proc-Type:") && header.ends_with("ENCRYPTED") => {
                Self::Traditional
            }
            Some(_) | None => Self::None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_key_says_how_it_is_encrypted() {
        let plain = "-----BEGIN PRIVATE KEY-----\r\nAA\r\n-----END PRIVATE KEY-----\r\n";
        let encrypted = format!("junk\r\n-----BEGIN {ENCRYPTED}-----\r\nAA\r\n");
        let traditional =
            "-----BEGIN RSA PRIVATE KEY-----\r\nProc-Type: 4,ENCRYPTED\r\nDEK-Info: x\r\n";
        for (text, expected) in [
            (plain.to_owned(), Encryption::None),
            (String::new(), Encryption::None),
            (encrypted.clone(), Encryption::Pkcs8),
            (traditional.to_owned(), Encryption::Traditional),
            (format!("{plain}{encrypted}"), Encryption::None),
            (format!("{encrypted}{plain}"), Encryption::Pkcs8),
        ] {
            assert_eq!(Encryption::of(text.as_bytes()), expected, "{text}");
        }
    }
}
