//! TLS by the `ssl.` settings of Kafka's clients.

use super::requests::Settings;
use super::store::Store;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::sync::Arc;

pub fn config(settings: &Settings) -> Result<ClientConfig, String> {
    let trusted = match Store::read(settings, "truststore")? {
        Some(store) => [store.certificates, store.chain].concat(),
        None => rustls_native_certs::load_native_certs().certs,
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(trusted.clone());
    if roots.is_empty() {
        return Err(
            "no certificate is trusted; set ssl.truststore.location to a PEM, PKCS12 or JKS file with one"
                .to_owned(),
        );
    }
    let checks_name =
        settings.get("ssl.endpoint.identification.algorithm").is_none_or(|name| !name.is_empty());
    #[allow(
        deprecated,
        reason = "ring has no post-quantum key exchange, but is a far smaller build than aws-lc"
    )]
    let provider = Arc::new(crypto::ring::default_provider());
    let verifier =
        Verifier { trusted, roots, checks_name, algorithms: provider.signature_verification_algorithms };
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder
        .map_err(|error| error.to_string())?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let Some(own) = Store::read(settings, "keystore")? else { return Ok(builder.with_no_client_auth()) };
    let key = own.key.ok_or(
        "the keystore has no private key; if it is an encrypted PEM key, decrypt it with `openssl pkey`",
    )?;
    builder
        .with_client_auth_cert(own.chain, key)
        .map_err(|error| format!("the keystore cannot be used: {error}"))
}

pub fn explain(error: &Error) -> String {
    let advice = match error {
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => {
            "use one of the certificate's alternative names, or leave ssl.endpoint.identification.algorithm empty"
        }
        Error::InvalidCertificate(_) => "check the broker's certificate and ssl.truststore.location",
        Error::AlertReceived(_) => {
            "the broker may need a client certificate that it trusts, in ssl.keystore.location"
        }
        _ => "check security.protocol",
    };
    format!("TLS failed: {error}; {advice}")
}

/// Differs from the verifier of rustls as Kafka's clients do: the check of the host name can be switched off, and a
/// certificate that is in the truststore itself needs no issuer.
#[derive(Debug)]
struct Verifier {
    trusted: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = certificate.try_into()?;
        if !self.trusted.contains(certificate) {
            rustls::client::verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                issuers,
                now,
                self.algorithms.all,
            )?;
        }
        if self.checks_name {
            rustls::client::verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
