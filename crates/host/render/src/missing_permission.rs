//! The warning about a permission that a plugin uses without declaring it.

use chain_diagnostic::{suggest, text};
use chain_runtime::{Note, Plugin, is_file_name};

/// Builds the warning that a plugin does something without the required permission. `effect` describes the action, such as "creates an
/// Ingress for example.com".
pub fn warning(plugin: &Plugin, permission: String, effect: &str) -> (String, Note) {
    let source = if is_file_name(&plugin.origin) {
        &plugin.origin
    } else {
        plugin.name()
    };
    let grant = suggest!("plugin", "grant", source, permission.as_str());
    let note = Note {
        path: permission,
        ..Note::warning(
            CODE,
            format!("{:.400}", effect.replace(char::is_control, " ")),
        )
        .hint(text!("to accept it, run: {grant}"))
    };
    (plugin.name().to_owned(), note)
}

/// The diagnostic code for a warning about a missing permission. The diagnostic's `path` holds the name of the permission.
pub const CODE: &str = "not-granted";
