//! Supports chains that were created by the first release of this program. Some options take a file as their value. If such an option was
//! set for a single node, that release stored the file's path instead of its content.

use crate::options::is_file;
use crate::resolve::STACK_ROLE;
use chain_model::spec::{ChainSpec, Nodes};
use chain_model::state::Revision;
use chain_runtime::Catalog;
use chain_runtime::Note;

/// Removes each per-node option that contains a local file path from the spec of a stored revision. A stored spec must never cause a local
/// file to be read. Returns a warning for each removed option, together with the plugin's name.
///
/// Do not use the resulting spec to render an existing node, because the node would lose that file.
pub fn omit_paths(
    spec: &mut ChainSpec,
    revision: &Revision,
    catalog: &Catalog,
) -> Vec<(String, Note)> {
    let mut warnings = Vec::new();
    let Some(Nodes::List(nodes)) = &mut spec.nodes else {
        return warnings;
    };
    for (index, node) in nodes.iter_mut().enumerate() {
        for (role, service) in &mut node.services {
            let pin = revision
                .lock
                .get(if role == STACK_ROLE { "" } else { role });
            let name = service.plugin.as_ref().or(pin.map(|pin| &pin.plugin));
            let Some(plugin) = name.and_then(|name| catalog.known(name).ok()) else {
                continue;
            };
            service.options.retain(|option, value| {
                let schema = chain_model::object::get(&plugin.descriptor.options, &["properties", option]);
                let is_path = schema.is_some_and(is_file) && value.as_str().is_some_and(|text| !text.is_empty() && !text.contains('\n'));
                if is_path {
                    let note = Note::warning("stored-path", format!("the chain stores only the path {value} for nodes[{index}].services.{role}.options.{option}, so a restored node lacks this option")).hint("to store the file, save `get -o yaml`, set the path in it, and run `apply -f`");
                    warnings.push((plugin.name().to_owned(), note));
                }
                !is_path
            });
        }
    }
    warnings
}
