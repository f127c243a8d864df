//! The `client.properties` that Kafka's own tools take. No message here shows a secret.

use super::requests::Settings;
use super::sasl::Login;
use crate::ReportError;
use std::path::Path;
use std::sync::Arc;

#[derive(Default)]
pub struct Security {
    pub tls: Option<Arc<rustls::ClientConfig>>,
    pub login: Option<Login>,
}

impl Security {
    pub fn read(path: &Path) -> Result<Security, ReportError> {
        let bytes = std::fs::read(path).map_err(|error| format!("cannot be read: {error}"));
        // Java reads these files as ISO 8859-1.
        let text = bytes.map(|bytes| bytes.into_iter().map(char::from).collect::<String>());
        let settings = text.map(|text| {
            isrlab_scenarios::property_entries(text.trim_start_matches("ï»¿")).into_iter().collect()
        });
        settings
            .and_then(|settings| Security::of(&settings))
            .map_err(|problem| ReportError::input(path, None, problem))
    }

    fn of(settings: &Settings) -> Result<Security, String> {
        if settings.contains_key("config.providers") {
            return Err("config.providers is not supported; write the values into the file".to_owned());
        }
        let protocol =
            settings.get("security.protocol").map_or("PLAINTEXT".to_owned(), |name| name.to_uppercase());
        if !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&protocol.as_str()) {
            return Err(format!(
                "security.protocol is {protocol:?}; accepted are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL"
            ));
        }
        Ok(Security {
            login: protocol.starts_with("SASL").then(|| Login::of(settings)).transpose()?,
            tls: protocol.ends_with("SSL").then(|| super::tls::config(settings).map(Arc::new)).transpose()?,
        })
    }
}
