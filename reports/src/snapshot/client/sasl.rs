//! Logs in with PLAIN (RFC 4616) or SCRAM (RFC 5802).

use super::requests::Settings;
use base64::prelude::{BASE64_STANDARD as BASE64, Engine};
use ring::{digest, hmac, pbkdf2, rand};
use std::io::{self, Error};
use std::num::NonZeroU32;

/// Kafka's least number of iterations, and far more than its greatest. Fewer would make the password easy to guess.
const ITERATIONS: std::ops::RangeInclusive<u32> = 4_096..=1_000_000;

pub struct Login {
    pub mechanism: &'static str,
    username: String,
    password: String,
}

impl Login {
    pub fn of(settings: &Settings) -> Result<Login, String> {
        let name = settings.get("sasl.mechanism").map_or("GSSAPI by default", String::as_str);
        let mechanism = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"].into_iter().find(|known| *known == name);
        let mechanism = mechanism.ok_or(format!(
            "sasl.mechanism is {name}; accepted are PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512"
        ))?;
        let option = |name: &str| {
            let value = settings.get("sasl.jaas.config").and_then(|text| jaas_option(text, name));
            value.ok_or(format!(
                "sasl.jaas.config has no {name}; expected: MODULE required username=\"…\" password=\"…\";"
            ))
        };
        Ok(Login { mechanism, username: option("username")?, password: option("password")? })
    }

    /// `exchange` sends a message to the broker, and returns the answer.
    pub fn run(&self, mut exchange: impl FnMut(String) -> io::Result<String>) -> io::Result<()> {
        if self.mechanism == "PLAIN" {
            return exchange(format!("\0{}\0{}", self.username, self.password)).map(drop);
        }
        let nonce = rand::generate::<[u8; 24]>(&rand::SystemRandom::new());
        let nonce = nonce.map_err(|_| Error::other("the system gives no random numbers"))?;
        self.scram(&BASE64.encode(nonce.expose()), exchange)
    }

    fn scram(
        &self,
        own_nonce: &str,
        mut exchange: impl FnMut(String) -> io::Result<String>,
    ) -> io::Result<()> {
        let (derivation, mac) = match self.mechanism {
            "SCRAM-SHA-256" => (pbkdf2::PBKDF2_HMAC_SHA256, hmac::HMAC_SHA256),
            _ => (pbkdf2::PBKDF2_HMAC_SHA512, hmac::HMAC_SHA512),
        };
        let first = format!("n={},r={own_nonce}", self.username.replace('=', "=3D").replace(',', "=2C"));
        let challenge = exchange(format!("n,,{first}"))?;
        let (Some(nonce), Some(salt), Some(iterations)) = (
            field(&challenge, "r=").filter(|nonce| nonce.starts_with(own_nonce)),
            field(&challenge, "s=").and_then(|salt| BASE64.decode(salt).ok()),
            field(&challenge, "i=")
                .and_then(|count| count.parse().ok())
                .filter(|count| ITERATIONS.contains(count))
                .and_then(NonZeroU32::new),
        ) else {
            return Err(Error::other("the broker's SCRAM challenge is not valid"));
        };
        let mut salted = vec![0; mac.digest_algorithm().output_len()];
        pbkdf2::derive(derivation, iterations, &salt, self.password.as_bytes(), &mut salted);
        let sign =
            |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(mac, key), text.as_bytes()).as_ref().to_vec();
        let last = format!("c=biws,r={nonce}");
        let conversation = format!("{first},{challenge},{last}");
        let client_key = sign(&salted, "Client Key");
        let signature = sign(digest::digest(mac.digest_algorithm(), &client_key).as_ref(), &conversation);
        let proof: Vec<u8> =
            client_key.iter().zip(signature).map(|(key, signature)| key ^ signature).collect();
        let answer = exchange(format!("{last},p={}", BASE64.encode(proof)))?;
        if field(&answer, "v=") != Some(&BASE64.encode(sign(&sign(&salted, "Server Key"), &conversation))) {
            return Err(Error::other("the broker did not prove that it knows the password"));
        }
        Ok(())
    }
}

fn field<'a>(message: &'a str, name: &str) -> Option<&'a str> {
    message.split(',').find_map(|field| field.strip_prefix(name))
}

/// The value of an option in `MODULE required name="value" other='value' third=value;`.
fn jaas_option(mut text: &str, wanted: &str) -> Option<String> {
    loop {
        let (name, rest) = text.split_once('=')?;
        let rest = rest.trim_start();
        let quote = rest.chars().next().filter(|first| ['"', '\''].contains(first));
        let mut chars = rest[usize::from(quote.is_some())..].chars();
        let ends = |c: &char| quote.map_or(c.is_whitespace() || *c == ';', |quote| quote == *c);
        let mut value = String::new();
        while let Some(c) = chars.next().filter(|c| !ends(c)) {
            value.push(if c == '\\' { chars.next()? } else { c });
        }
        if name.split_whitespace().last() == Some(wanted) {
            return Some(value);
        }
        text = chars.as_str();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_may_be_quoted() {
        let text = r#"a.Module required password = "a\" username=b;" username='c d' last=e;"#;
        let found = ["password", "username", "last", "name"].map(|name| jaas_option(text, name));
        assert_eq!(
            found.each_ref().map(Option::as_deref),
            [Some("a\" username=b;"), Some("c d"), Some("e"), None]
        );
    }

    #[test]
    fn scram_follows_rfc_7677_and_notices_a_false_broker() {
        const NONCE: &str = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        const SIGNATURE: &str = "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
        let login = Login { mechanism: "SCRAM-SHA-256", username: "user".into(), password: "pencil".into() };
        let logs_in = |nonce: &str, iterations: u32, signature: &str| {
            let broker = |message: String| {
                if message.starts_with("n,,") {
                    return Ok(format!("r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i={iterations}"));
                }
                assert!(message.ends_with(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="), "{message}");
                Ok(format!("v={signature}"))
            };
            login.scram(&NONCE[..20], broker).is_ok()
        };
        assert!(logs_in(NONCE, 4_096, SIGNATURE));
        assert!(
            !logs_in(NONCE, 4_096, "AAAA")
                && !logs_in(NONCE, 1, SIGNATURE)
                && !logs_in("other", 4_096, SIGNATURE)
        );
    }
}
