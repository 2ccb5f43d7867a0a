//! The context of a call: its input and the host functions.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::plugin::{Diagnostics, error};
use crate::{Call, Ref};

/// The level of a log line.
///
/// Users see only warnings from `provision`, `configure` and `render`. The host prints them under the plugin's name
/// after all of these calls succeed. It removes duplicates and truncates each line to 500 characters. All other lines
/// are discarded, and no flag shows them. To give the user important information, return a
/// [`Diagnostic`](crate::Diagnostic) in `notes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogLevel {
    /// Not shown to users.
    Debug,
    /// Not shown to users.
    Info,
    /// Shown to users after `provision`, `configure` and `render`.
    Warning,
}

/// The functions that the host provides: the interface `host` in `wit/contract.wit`. In unit tests, use
/// [`TestHost`](crate::TestHost).
///
/// ```
/// use chain_plugin_sdk::{Host, LogLevel, TestHost};
///
/// fn last_backup(host: &dyn Host, node: &str) -> Option<String> {
///     let state = host.state(node);
///     if state.is_none() {
///         host.log(LogLevel::Debug, &format!("{node} has no backup"));
///     }
///     state
/// }
///
/// let host = TestHost::new();
/// assert_eq!(last_backup(&host, "node/node0"), None);
/// assert_eq!(host.lines(), ["node/node0 has no backup"]);
/// ```
pub trait Host {
    /// Logs a line; see [`LogLevel`] for which lines are shown.
    fn log(&self, level: LogLevel, message: &str);
    /// Returns `length` new random bytes. Available only in `provision`: in any other phase, the plugin's call fails.
    fn entropy(&self, length: u32) -> Vec<u8>;
    /// Returns the facts that `role` published about `subject`, as pairs of instance name and JSON text.
    fn facts(&self, subject: &str, role: &str) -> Vec<(String, String)>;
    /// Returns a stored key, certificate or other item of a plugin (a kept item). Can also return a file that the `configure` phase
    /// created. Returns `None` if the item or file does not exist, or if the plugin may not read it.
    fn kept(&self, from: &Ref) -> Option<Vec<u8>>;
    /// Returns the stored state about a subject, as JSON text. This plugin's operations store that state with `Act::Remember`.
    fn state(&self, subject: &str) -> Option<String>;
}

/// The context of one call: its subject, its options, and the host.
pub struct CallContext<'a> {
    /// The input of the call.
    pub call: &'a Call,
    /// The functions that the host provides.
    pub host: &'a dyn Host,
}

impl CallContext<'_> {
    /// Deserializes the options. The host has already validated them against the schema and applied defaults.
    pub fn options<T: DeserializeOwned>(&self) -> Result<T, Diagnostics> {
        serde_json::from_str(&self.call.options)
            .map_err(|fault| vec![error("options", "", format!("invalid options: {fault}"))])
    }

    /// Returns the image that the descriptor declares as `name`: the user's override, or else the default.
    pub fn image(&self, name: &str) -> String {
        self.call
            .images
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, image)| image.clone())
            .unwrap_or_default()
    }

    /// Deserializes the facts about `subject` from the first instance of `role`. Fails if they are missing or invalid.
    pub fn fact<T: DeserializeOwned>(&self, subject: &str, role: &str) -> Result<T, Diagnostics> {
        let all = self.host.facts(subject, role);
        let Some((instance, text)) = all.first() else {
            return Err(vec![error(
                "facts",
                "",
                format!("role {role} gave no facts about {subject}"),
            )]);
        };
        serde_json::from_str(text).map_err(|fault| {
            vec![error(
                "facts",
                "",
                format!("invalid facts about {subject} from {role}/{instance}: {fault}"),
            )]
        })
    }

    /// Returns the facts about `subject` from every instance of `role`, by instance name.
    pub fn facts(&self, subject: &str, role: &str) -> BTreeMap<String, Value> {
        self.host
            .facts(subject, role)
            .into_iter()
            .map(|(instance, text)| (instance, serde_json::from_str(&text).unwrap_or(Value::Null)))
            .collect()
    }

    /// Returns a reference to a stored item or a file that this plugin created for the current subject.
    pub fn own(&self, name: &str) -> Ref {
        self.own_of(&self.call.subject, name)
    }

    /// Returns a reference to a stored item or a file that this plugin created for the given `subject`.
    pub fn own_of(&self, subject: &str, name: &str) -> Ref {
        Ref {
            role: self.call.role.clone(),
            instance: self.call.instance.clone(),
            subject: subject.to_owned(),
            name: name.to_owned(),
        }
    }

    /// Returns an item that the host stores for this plugin and the current subject. Returns `None` if the item does not exist, or if the
    /// plugin may not read it.
    pub fn kept(&self, name: &str) -> Option<Vec<u8>> {
        self.host.kept(&self.own(name))
    }

    /// Like [`CallContext::kept`], but returns UTF-8 text.
    pub fn kept_text(&self, name: &str) -> Option<String> {
        self.kept(name)
            .and_then(|bytes| String::from_utf8(bytes).ok())
    }

    /// Returns `N` new random bytes. Available only in `provision`: in any other phase, the plugin's call fails.
    ///
    /// # Panics
    /// Panics if the host returns fewer bytes, as older hosts do outside `provision`. The panic prevents a plugin from creating keys that
    /// consist only of zeros.
    pub fn entropy<const N: usize>(&self) -> [u8; N] {
        let drawn = self.host.entropy(u32::try_from(N).unwrap_or(u32::MAX));
        assert!(
            drawn.len() == N,
            "requested {N} random bytes but got {}: entropy is available only in `provision`",
            drawn.len()
        );
        let mut bytes = [0; N];
        bytes.copy_from_slice(&drawn);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::TestHost;

    /// Simulates an older host, which returns no entropy outside `provision`.
    struct WithoutEntropy;

    impl Host for WithoutEntropy {
        fn log(&self, _: LogLevel, _: &str) {}
        fn entropy(&self, _: u32) -> Vec<u8> {
            Vec::new()
        }
        fn facts(&self, _: &str, _: &str) -> Vec<(String, String)> {
            Vec::new()
        }
        fn kept(&self, _: &Ref) -> Option<Vec<u8>> {
            None
        }
        fn state(&self, _: &str) -> Option<String> {
            None
        }
    }

    #[test]
    fn entropy_has_any_length_and_goes_on() {
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "kms", &json!({}), &[]);
        let context = host.at(&call);
        assert_eq!(context.entropy::<3>(), [1, 2, 3]);
        assert_eq!(context.entropy::<4097>()[..2], [4, 5]);
    }

    #[test]
    #[should_panic(
        expected = "requested 32 random bytes but got 0: entropy is available only in `provision`"
    )]
    fn entropy_that_is_not_there_is_never_zeros() {
        let call = TestHost::call("chain", "kms", &json!({}), &[]);
        let context = CallContext {
            call: &call,
            host: &WithoutEntropy,
        };
        let _ = context.entropy::<32>();
    }
}
