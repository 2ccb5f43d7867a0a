//! Logs the calls into one sandbox and the plugin's own log lines for `-v=4`.
//!
//! A plugin may log a private key before it returns that key to the host, so log lines are buffered until the call ends. A plugin can also
//! derive keys that the host never sees. So after a plugin has received a secret, any text in its log lines that looks like a key is
//! masked.

use std::time::Duration;

use serde_json::Value;

use crate::contract::host::Level;
use chain_model::redact::{Redactor, mask_encoded_values};
use chain_process::log_target::PLUGIN;

/// The maximum length of a log line. For a longer line, only its length is logged. Truncating the line could cut a secret, which would then
/// be hard to detect and mask.
const MAX_LINE_BYTES: usize = 16 * 1024;

/// The log of one sandbox.
pub(super) struct CallLog {
    is_enabled: bool,
    secrets: Redactor,
    lines: Vec<(Level, String)>,
}

impl CallLog {
    /// Creates a log that does nothing below `-v=4`.
    pub(super) fn new() -> Self {
        Self {
            is_enabled: tracing::enabled!(target: PLUGIN, tracing::Level::DEBUG),
            secrets: Redactor::default(),
            lines: Vec::new(),
        }
    }

    /// Registers data that may be secret, so that it is masked in the log. Call this for data that the plugin receives or returns.
    pub(super) fn add_secret(&mut self, secret: &[u8]) {
        if self.is_enabled {
            self.secrets.add(secret);
        }
    }

    /// Records the values of the options that `schema` marks as secret.
    pub(super) fn add_secret_options(&mut self, schema: &Value, options: &str) {
        if !self.is_enabled {
            return;
        }
        let options: Value = serde_json::from_str(options).unwrap_or_default();
        let properties = schema.get("properties").and_then(Value::as_object);
        for (name, property) in properties.into_iter().flatten() {
            if crate::keywords::is_secret(property)
                && let Some(Value::String(secret)) = options.get(name)
            {
                self.secrets.add(secret.as_bytes());
                // Also redact the JSON-escaped form, because the plugin may log the options as JSON.
                let quoted = Value::from(secret.as_str()).to_string();
                self.secrets.add(quoted.trim_matches('"').as_bytes());
            }
        }
    }

    /// Buffers one of the plugin's log lines until the call ends.
    pub(super) fn add_line(&mut self, level: Level, message: &str) {
        if self.is_enabled {
            let line = match message.len() {
                ..=MAX_LINE_BYTES => message.to_owned(),
                length => format!("<{length} bytes>"),
            };
            self.lines.push((level, line));
        }
    }

    /// Returns a plugin's text with all registered secrets masked.
    pub(super) fn redact(&self, text: &[u8]) -> String {
        let text = self.secrets.redact(text);
        if self.secrets.is_empty() {
            text
        } else {
            mask_encoded_values(&text)
        }
    }

    /// Writes the plugin's buffered log lines, followed by one line that summarizes the call.
    pub(super) fn finish(&mut self, plugin: &str, call: &str, is_ok: bool, elapsed: Duration) {
        for (level, line) in std::mem::take(&mut self.lines) {
            let level = match level {
                Level::Debug => "debug",
                Level::Info => "info",
                Level::Warning => "warning",
            };
            tracing::debug!(target: PLUGIN, "{plugin} [{level}] {}", self.redact(line.as_bytes()));
        }
        let result = if is_ok { "returned" } else { "failed" };
        tracing::debug!(target: PLUGIN, "{plugin} {call} {result} in {elapsed:.1?}");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secret_options_and_derived_keys_are_masked() {
        let mut log = CallLog {
            is_enabled: true,
            ..CallLog::new()
        };
        let hash = "5f".repeat(32);
        assert_eq!(log.redact(hash.as_bytes()), hash);
        let schema = json!({"properties": {"pin": {"x-chain-secret": true}, "user": {}}});
        let options = json!({"pin": "se\"same", "user": "alice"}).to_string();
        log.add_secret_options(&schema, &options);
        assert_eq!(
            log.redact(format!("{options} se\"same {hash}").as_bytes()),
            r#"{"pin":"<redacted>","user":"alice"} <redacted> <redacted>"#
        );
    }
}
