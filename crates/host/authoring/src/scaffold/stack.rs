//! Generates a Rust project with a whole stack in one component. The stack runs `CometBFT` with its example application.

use chain_runtime::Catalog;

use super::project::Files;
use super::sdk::{self, Sdk};
use super::template::{Values, fill};
use crate::error::Result;

/// Includes a template of the stack.
macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("templates/stack/", $name, ".template"))
    };
}

/// The template of each file of the project.
const TEMPLATES: [(&str, &str); 9] = [
    (".gitignore", include_str!("templates/gitignore.template")),
    ("Cargo.toml", template!("Cargo.toml")),
    ("README.md", template!("README.md")),
    ("src/expand.rs", template!("expand.rs")),
    ("src/hooks.rs", template!("hooks.rs")),
    ("src/identity.rs", template!("identity.rs")),
    ("src/lib.rs", template!("lib.rs")),
    ("src/render.rs", template!("render.rs")),
    ("tests/golden/usual/chain.yaml", template!("chain.yaml")),
];

/// Generates the files of a stack. Fails if the name is invalid or taken, or the SDK is not found.
pub fn generate_stack(name: &str, sdk: Sdk<'_>, catalog: &Catalog) -> Result<Files> {
    super::name::check(name, catalog)?;
    if let Ok(other) = catalog.stack(name) {
        return Err(crate::Error::InvalidName {
            name: name.to_owned(),
            reason: format!("plugin {} has a stack with the same name", other.name()),
            hint: format!("use a name such as `my_{name}`"),
        });
    }
    let values = Values::from([("name", name.to_owned()), ("sdk", sdk::dependency(sdk)?)]);
    let files = TEMPLATES.map(|(path, template)| (path, fill(template, &values)));
    Ok(files.into())
}
