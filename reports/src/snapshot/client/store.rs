//! Truststores and keystores: PEM, PKCS12 and JKS. The content decides which one a file is.

use super::requests::Settings;
use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12ImportPolicy};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

const JKS_VERSION_2: [u8; 8] = [0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2];

#[derive(Default)]
pub struct Store {
    pub certificates: Vec<CertificateDer<'static>>,
    /// The first private key, and its certificates.
    pub key: Option<PrivateKeyDer<'static>>,
    pub chain: Vec<CertificateDer<'static>>,
}

impl Store {
    /// Reads the `truststore` or the `keystore`; `None` if the settings have none.
    pub fn read(settings: &Settings, kind: &str) -> Result<Option<Store>, String> {
        let get = |name: &str| {
            settings.get(&format!("ssl.{kind}.{name}")).map(String::as_str).filter(|value| !value.is_empty())
        };
        let Some(path) = get("location") else {
            let text: String =
                ["certificates", "certificate.chain", "key"].into_iter().filter_map(get).collect();
            let store = (!text.is_empty()).then(|| {
                pem(&text).ok_or(format!("the settings ssl.{kind}.* hold no valid PEM certificate"))
            });
            return store.transpose();
        };
        let bytes = std::fs::read(path)
            .map_err(|error| format!("ssl.{kind}.location: {path} cannot be read: {error}"))?;
        let password = get("password");
        let store = if bytes.starts_with(&JKS_VERSION_2) {
            let key_password = settings.get("ssl.key.password").map(String::as_str).or(password);
            jks(&bytes, password, key_password.filter(|_| kind == "keystore"))
        } else {
            pem(&String::from_utf8_lossy(&bytes)).or_else(|| pkcs12(&bytes, password.unwrap_or_default()))
        };
        let passwords = if kind == "keystore" {
            "ssl.keystore.password or ssl.key.password"
        } else {
            "ssl.truststore.password"
        };
        store.map(Some).ok_or(format!(
            "ssl.{kind}.location: {path} is not a PEM, PKCS12 or JKS file, or {passwords} is wrong"
        ))
    }
}

fn pem(text: &str) -> Option<Store> {
    // A value in a properties file has lost its line breaks.
    let lines = text.split("-----").map(|part| match part.split_once(' ') {
        Some(("BEGIN" | "END", _)) => format!("\n-----{part}-----\n"),
        _ => part.split_whitespace().collect(),
    });
    let text: String = lines.collect();
    let chain: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<_, _>>().ok()?;
    let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).ok();
    (!chain.is_empty()).then_some(Store { certificates: Vec::new(), key, chain })
}

fn pkcs12(bytes: &[u8], password: &str) -> Option<Store> {
    let mut store = Store::default();
    for (_, entry) in KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Strict).ok()?.entries() {
        match entry {
            KeyStoreEntry::Certificate(certificate) => {
                store.certificates.push(certificate.as_der().to_vec().into())
            }
            KeyStoreEntry::PrivateKeyChain(own) if store.key.is_none() => {
                store.key = Some(PrivateKeyDer::Pkcs8(own.key().as_der().to_vec().into()));
                store.chain =
                    own.certs().iter().map(|certificate| certificate.as_der().to_vec().into()).collect();
            }
            _ => {}
        }
    }
    Some(store)
}

/// As in Java, certificates can be read without the password.
fn jks(bytes: &[u8], password: Option<&str>, key_password: Option<&str>) -> Option<Store> {
    const KEY_ENTRY: usize = 1;
    let (content, seal) = bytes.split_last_chunk::<20>()?;
    if password.is_some_and(|password| hash(password, &[b"Mighty Aphrodite", content].concat()) != seal) {
        return None;
    }
    let (mut rest, mut store) = (Bytes(content.get(JKS_VERSION_2.len()..)?), Store::default());
    for _ in 0..rest.number(4)? {
        let (kind, _alias, _date) = (rest.number(4)?, rest.sized(2)?, rest.take(8)?);
        if kind != KEY_ENTRY {
            store.certificates.push(rest.certificate()?);
            continue;
        }
        let key = rest.sized(4)?;
        let chain = (0..rest.number(4)?).map(|_| rest.certificate()).collect::<Option<_>>()?;
        if store.chain.is_empty() {
            store.chain = chain;
            if let Some(password) = key_password {
                store.key = Some(jks_key(key, password)?);
            }
        }
    }
    Some(store)
}

/// JKS masks a key with a chain of hashes that starts from a salt.
fn jks_key(der: &[u8], password: &str) -> Option<PrivateKeyDer<'static>> {
    let mut fields = Bytes(Bytes(der).der_value()?);
    let (_algorithm, protected) = (fields.der_value()?, fields.der_value()?);
    let (salt, rest) = protected.split_first_chunk::<20>()?;
    let (masked, seal) = rest.split_last_chunk::<20>()?;
    let mask = std::iter::successors(Some(hash(password, salt)), |last| Some(hash(password, last))).flatten();
    let key: Vec<u8> = masked.iter().zip(mask).map(|(byte, mask)| byte ^ mask).collect();
    (hash(password, &key) == seal).then(|| PrivateKeyDer::Pkcs8(key.into()))
}

fn hash(password: &str, bytes: &[u8]) -> Vec<u8> {
    let input: Vec<u8> =
        password.encode_utf16().flat_map(u16::to_be_bytes).chain(bytes.iter().copied()).collect();
    digest(&SHA1_FOR_LEGACY_USE_ONLY, &input).as_ref().to_vec()
}

struct Bytes<'a>(&'a [u8]);

impl<'a> Bytes<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    fn number(&mut self, width: usize) -> Option<usize> {
        Some(self.take(width)?.iter().fold(0, |number, &byte| number << 8 | usize::from(byte)))
    }

    /// Bytes that follow their length.
    fn sized(&mut self, width: usize) -> Option<&'a [u8]> {
        self.number(width).and_then(|count| self.take(count))
    }

    fn der_value(&mut self) -> Option<&'a [u8]> {
        let (_tag, length) = (self.take(1)?, self.number(1)?);
        if length < 0x80 { self.take(length) } else { self.sized(length - 0x80) }
    }

    fn certificate(&mut self) -> Option<CertificateDer<'static>> {
        let (_format, der) = (self.sized(2)?, self.sized(4)?);
        Some(der.to_vec().into())
    }
}
