//! Schemas and validation for the options of the consensus plugins. An invalid value in a channel config would stop every orderer.

use std::time::Duration;

use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{Diagnostics, duration};
use fabric_service::fault::{refuse, refuse_with};
use serde::Deserialize;
use serde_json::Value;

/// The schema pattern of a duration option: numbers with units, without a sign.
pub const DURATION_PATTERN: &str = r"^([0-9]+(\.[0-9]+)?(ns|us|ms|s|m|h))+$";

/// The options that all orderer plugins have.
#[derive(Debug, Deserialize, JsonSchema)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub(crate) struct PodOptions {
    /// log levels in FABRIC_LOGGING_SPEC format, such as `info` or `orderer.consensus=debug:info`; defaults to `info`, or
    /// `info:grpc=error` from Fabric 3.1
    #[schemars(length(min = 1))]
    pub logging: Option<String>,
}

/// Returns the JSON schema of the options type `T`. Appends a note to each option's description, which says that the option affects only
/// new channels.
pub fn for_new_channels<T: JsonSchema>() -> Value {
    let mut schema = schema::of::<T>();
    if let Some(Value::Object(properties)) = schema.get_mut("properties") {
        for property in properties.values_mut().filter_map(Value::as_object_mut) {
            property.insert("x-chain-applies-to".to_owned(), "new channels".into());
            if let Some(Value::String(description)) = property.get_mut("description") {
                description.push_str("; applies only to new channels");
            }
        }
    }
    schema
}

/// Parses the option `name`, which must be a duration above zero.
pub fn positive_duration(name: &str, text: &str) -> Result<Duration, Diagnostics> {
    match duration::parse(text) {
        Some(Duration::ZERO) => {
            let message = format!("option `{name}` is {text}, but must be greater than zero");
            Err(refuse("option", &pointer(name), message))
        }
        Some(length) => Ok(length),
        None => Err(refuse_with(
            "option",
            &pointer(name),
            format!("option `{name}` is `{text}`, expected a duration"),
            "use a Go duration such as `500ms`, `2s` or `1m30s`",
        )),
    }
}

/// Fails if the option `name` is zero.
pub fn positive(name: &str, value: u64) -> Result<(), Diagnostics> {
    if value == 0 {
        let message = format!("option `{name}` is 0, but must be greater than zero");
        return Err(refuse("option", &pointer(name), message));
    }
    Ok(())
}

/// Checks that one option does not exceed another option. Fails if the first argument (`less`) has a greater value than the second argument
/// (`more`). Each argument holds an option's name, its value, and that value as text.
pub fn not_above<T: PartialOrd>(
    less: (&str, T, &str),
    more: (&str, T, &str),
) -> Result<(), Diagnostics> {
    if less.1 > more.1 {
        let message = format!(
            "option `{}` ({}) must not be greater than option `{}` ({})",
            less.0, less.2, more.0, more.2
        );
        let hint = format!("lower `{}` or raise `{}`", less.0, more.0);
        return Err(refuse_with("option", &pointer(less.0), message, hint));
    }
    Ok(())
}

/// Returns the JSON pointer to an option.
pub fn pointer(name: &str) -> String {
    format!("/{name}")
}
