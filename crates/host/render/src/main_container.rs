//! Shows a plugin the user's settings for its main container, and refuses the settings that the plugin reports as invalid.

use chain_model::object::get;
use chain_model::spec::names::quantity;
use serde_json::{Value, json};

use crate::arguments::is_read_by;
use crate::resolve::ResolvedService;

/// Returns the main container's environment variables and memory limit as JSON. The host passes them to the plugin in the option
/// [`KEYWORD`]. Returns `None` if the plugin does not request them.
pub fn of(service: &ResolvedService) -> Option<Value> {
    if !is_read_by(service) {
        return None;
    }
    let (resources, variables) = (&service.resources, &service.env);
    let memory = |resources: &Value, kind| {
        let amount = get(resources, &[kind, "memory"])?;
        amount.as_f64().or_else(|| quantity(amount.as_str()?))
    };
    // Raise the default memory limit if the request is larger.
    let default = memory(&service.plugin.descriptor.resources, "limits");
    let default = default.map(|limit| limit.max(memory(resources, "requests").unwrap_or(0.0)));
    let limit = memory(resources, "limits").or(default);
    let bytes = limit.and_then(|limit| format!("{limit:.0}").parse::<u64>().ok());
    Some(json!({"env": variables, "memoryLimit": bytes}))
}
