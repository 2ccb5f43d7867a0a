//! Escapes user-supplied text in the `command`, `args` and `env` fields of containers.
//!
//! In these fields, Kubernetes replaces `$(NAME)` with the value of a variable, and `$$` with `$`. Plugins rely on this expansion, so only
//! words from the user's options are escaped. The user's patches are applied later and are not escaped.

use std::collections::BTreeSet;

use chain_model::object::strings;
use serde_json::Value;

use super::resolve::{Resolved, ResolvedService};
use chain_runtime::contract::Rendered;

/// The characters that separate words in an option value. Words are matched individually, because a plugin may split the value at these
/// characters or escape them.
const SEPARATORS: [char; 8] = [' ', '\t', '\r', '\n', ',', '"', '\'', '\\'];

/// The words in the user's options for one plugin that need escaping, because Kubernetes would expand `$(NAME)` or `$$` in them.
pub(super) struct UserWords<'a>(BTreeSet<&'a str>);

impl<'a> UserWords<'a> {
    /// Collects the words to escape in the output of one service. Searches the service's options. Also searches the stack's settings,
    /// because every plugin can read them.
    pub(super) fn of(resolved: &'a Resolved, service: &ResolvedService) -> Self {
        let keys = [service.key(), resolved.stack.key()];
        let services = resolved.all().chain(resolved.overrides.values());
        let options = services
            .filter(|other| keys.contains(&other.key()))
            .flat_map(changed_options);
        let nodes = match &resolved.spec.nodes {
            Some(chain_model::spec::Nodes::List(nodes)) => nodes.as_slice(),
            _ => &[],
        };
        let words = options
            .chain(resolved.spec.kinds.values())
            .chain(nodes.iter().flat_map(|node| node.options.values()))
            .flat_map(strings)
            .flat_map(|text| text.split(SEPARATORS))
            .filter(|word| word.contains("$$") || word.contains("$("));
        Self(words.collect())
    }

    /// Escapes the user's words in all containers that the plugin rendered.
    pub(super) fn escape(&self, rendered: &mut Rendered) {
        for fragment in &mut rendered.fragments {
            // Skip a fragment that is not valid JSON. A later step reports the error when it assembles the objects.
            if self.0.iter().any(|word| fragment.body.contains(word))
                && let Ok(mut body) = serde_json::from_str::<Value>(&fragment.body)
            {
                self.escape_containers(&mut body);
                fragment.body = body.to_string();
            }
        }
    }

    fn escape_containers(&self, value: &mut Value) {
        for (key, child) in value.as_object_mut().into_iter().flatten() {
            match (key.as_str(), child) {
                ("containers" | "initContainers", Value::Array(containers)) => {
                    for container in containers {
                        self.escape_container(container);
                    }
                }
                (_, child) => self.escape_containers(child),
            }
        }
    }

    fn escape_container(&self, container: &mut Value) {
        for (key, list) in container.as_object_mut().into_iter().flatten() {
            for entry in list.as_array_mut().into_iter().flatten() {
                let expanded = match key.as_str() {
                    "command" | "args" => Some(entry),
                    "env" => entry.get_mut("value"),
                    _ => None,
                };
                if let Some(Value::String(text)) = expanded {
                    *text = self.escaped(text);
                }
            }
        }
    }

    /// Doubles each `$` of `text` that is part of a user's word.
    fn escaped(&self, text: &str) -> String {
        let matches = self.0.iter().flat_map(|word| text.match_indices(word));
        let ranges: Vec<_> = matches
            .map(|(start, word)| start..start + word.len())
            .collect();
        let mut escaped = String::with_capacity(text.len());
        for (index, letter) in text.char_indices() {
            if letter == '$' && ranges.iter().any(|range| range.contains(&index)) {
                escaped.push('$');
            }
            escaped.push(letter);
        }
        escaped
    }
}

/// Returns the option values that differ from their defaults. Defaults are not escaped, because the plugin's author wrote them.
fn changed_options(service: &ResolvedService) -> impl Iterator<Item = &Value> {
    let properties = service.plugin.descriptor.options.get("properties");
    let options = service.options.public.iter();
    options.filter_map(move |(name, value)| {
        let default = properties.and_then(|all| all.get(name)?.get("default"));
        (default != Some(value)).then_some(value)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_of_the_plugin_stays_beside_the_users_word() {
        let words = UserWords(["a$$b", "$(X)"].into());
        assert_eq!(
            words.escaped("$(POD_NAME) --one=a$$b '$(X)' $HOME"),
            "$(POD_NAME) --one=a$$$$b '$$(X)' $HOME"
        );
    }
}
