//! Extracts user names from a client's certificate, for `tls-auth-clients-user`. The engine decides whether a user may log in.

use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::der::oid::db::rfc4519::CN;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// The certificate field that `tls-auth-clients-user` selects.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum UserField {
    /// The subject's first common name.
    CommonName,
    /// Every URI among the subject alternative names.
    Uri,
}

impl UserField {
    /// Returns `None` if certificate login is off.
    pub(super) fn read(word: Option<&str>) -> Option<Self> {
        match word {
            Some("cn") => Some(Self::CommonName),
            Some("uri") => Some(Self::Uri),
            Some(_) | None => None,
        }
    }

    /// The names in a verified certificate, in order. Names that are not UTF-8 are skipped.
    pub(super) fn users(self, certificate: &CertificateDer<'_>) -> Vec<String> {
        let Ok(certificate) = Certificate::from_der(certificate) else {
            return Vec::new();
        };
        let subject = certificate.tbs_certificate();
        match self {
            Self::CommonName => {
                let mut names = subject.subject().iter().filter(|name| name.oid == CN);
                let name = names.next().map(|name| name.value.value().to_vec());
                let name = name.and_then(|name| String::from_utf8(name).ok());
                name.into_iter().collect()
            }
            Self::Uri => {
                let found = subject.get_extension::<SubjectAltName>();
                let names = found.ok().flatten().map(|(_, names)| names.0);
                let uri = |name| {
                    if let GeneralName::UniformResourceIdentifier(uri) = name {
                        Some(uri.to_string())
                    } else {
                        None
                    }
                };
                names.into_iter().flatten().filter_map(uri).collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, DnValue, KeyPair, SanType};

    use super::*;

    fn certificate(common_name: Option<DnValue>, names: &[&str]) -> CertificateDer<'static> {
        let mut params = CertificateParams::new(vec!["host.example".to_owned()]).unwrap();
        params.distinguished_name.remove(DnType::CommonName);
        params
            .distinguished_name
            .push(DnType::OrganizationName, "ops");
        if let Some(name) = common_name {
            params.distinguished_name.push(DnType::CommonName, name);
        }
        let uris = names.iter().map(|name| (*name).try_into().unwrap());
        params.subject_alt_names.extend(uris.map(SanType::URI));
        let key = KeyPair::generate().unwrap();
        params.self_signed(&key).unwrap().der().clone()
    }

    #[test]
    fn each_field_names_its_own_users() {
        let text = |name: &str| Some(DnValue::Utf8String(name.to_owned()));
        let printable = DnValue::PrintableString("ops".try_into().unwrap());
        let both = ["urn:ops", "spiffe://tea/shop"];
        for (common_name, uris, named) in [
            (text("opérations"), &both[..], vec!["opérations"]),
            (Some(printable), &[], vec!["ops"]),
            // Whole, and so nobody's: a part of it could be somebody's.
            (text("ops\0.evil"), &both, vec!["ops\0.evil"]),
            (None, &both, vec![]),
        ] {
            let certificate = certificate(common_name, uris);
            assert_eq!(UserField::CommonName.users(&certificate), named);
            assert_eq!(UserField::Uri.users(&certificate), uris);
        }
        let noise = CertificateDer::from_slice(b"noise");
        assert!(UserField::CommonName.users(&noise).is_empty());
    }
}
