//! Options of the consensus plugins: their schemas, and checks before they go into a channel, where a wrong value would stop
//! every orderer.

use chain_plugin_sdk::Diagnostics;
use fabric_service::fault::{refuse, refuse_with};
use serde_json::{Value, json};

use crate::duration;

/// The schema of an option that is a duration. It only applies to channels that are created later.
pub fn duration_option(default: &str, description: &str) -> Value {
    json!({
        "type": "string", "pattern": duration::PATTERN, "default": default,
        "description": format!("{description}; applies only to new channels"),
    })
}

/// The schema of an option that is a number.
pub fn integer_option(minimum: u32, default: u64, description: &str) -> Value {
    json!({
        "type": "integer", "minimum": minimum, "maximum": u32::MAX, "default": default,
        "description": format!("{description}; applies only to new channels"),
    })
}

/// The schema of a boolean option.
pub fn boolean_option(default: bool, description: &str) -> Value {
    json!({
        "type": "boolean", "default": default,
        "description": format!("{description}; applies only to new channels"),
    })
}

/// Nanoseconds of the option `name`, which must be a duration above zero.
pub fn positive_duration(name: &str, text: &str) -> Result<u64, Diagnostics> {
    match duration::nanoseconds(text) {
        Some(0) => {
            let message = format!("option `{name}` is {text}, but must be greater than zero");
            Err(refuse("option", &pointer(name), message))
        }
        Some(some) => Ok(some),
        None => Err(refuse_with(
            "option",
            &pointer(name),
            format!("option `{name}` is `{text}`, expected a duration"),
            "use a Go duration such as `500ms`, `2s` or `1m30s`",
        )),
    }
}

/// The option `name` must be above zero.
pub fn positive(name: &str, value: u64) -> Result<(), Diagnostics> {
    if value == 0 {
        let message = format!("option `{name}` is 0, but must be greater than zero");
        return Err(refuse("option", &pointer(name), message));
    }
    Ok(())
}

/// The option `less` must not be above the option `more`; each with its value and how it is shown.
pub fn not_above(less: (&str, u64, &str), more: (&str, u64, &str)) -> Result<(), Diagnostics> {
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

/// The JSON pointer to an option.
pub fn pointer(name: &str) -> String {
    format!("/{name}")
}
