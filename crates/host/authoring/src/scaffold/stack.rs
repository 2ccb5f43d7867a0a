//! Generates a project with a whole stack, in Rust or as templates. The stack runs `CometBFT` with its example application.

use chain_runtime::Catalog;

use super::jinja;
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

/// Includes a file of the sample stack, with its path.
macro_rules! sample {
    ($path:literal) => {
        (
            $path,
            include_str!(concat!("../../../../../sample-plugins/cometbft/", $path)),
        )
    };
}

/// The path and content of each file in the sample stack, which is written as Jinja templates instead of Rust.
const SAMPLE: [(&str, &str); 7] = [
    sample!("files/config.toml"),
    sample!("files/last_vote.json"),
    sample!("once/genesis.json"),
    sample!("plugin.yaml"),
    sample!("secrets/node_key.json"),
    sample!("secrets/validator_key.json"),
    sample!("templates/pod.yaml"),
];

/// Generates the files of a stack in Rust. Fails if the name is invalid or taken, or the SDK is not found.
pub fn generate_stack(name: &str, sdk: Sdk<'_>, catalog: &Catalog) -> Result<Files> {
    check_name(name, catalog)?;
    let values = Values::from([("name", name.to_owned()), ("sdk", sdk::dependency(sdk)?)]);
    let files = TEMPLATES.map(|(path, template)| (path, fill(template, &values)));
    Ok(files.into())
}

/// Generates the files of a stack that is made of templates. Fails if the name is invalid or taken.
pub fn generate_template_stack(name: &str, catalog: &Catalog) -> Result<Files> {
    check_name(name, catalog)?;
    let rename = |text: &str| match text.strip_prefix("name: cometbft\n") {
        Some(rest) => format!("name: {name}\n{rest}"),
        None => text.to_owned(),
    };
    let mut files: Files = SAMPLE.map(|(path, text)| (path, rename(text))).into();
    let values = Values::from([
        ("name", name.to_owned()),
        ("create_flags", "--stack .".to_owned()),
    ]);
    let chain = "# A chain with the stack's defaults.\napiVersion: chain.dev/v1alpha1\nkind: Chain\nspec: {}\n";
    files.extend([
        (".gitignore", jinja::IGNORED.to_owned()),
        ("README.md", fill(jinja::README, &values)),
        ("tests/golden/usual/chain.yaml", chain.to_owned()),
    ]);
    Ok(files)
}

fn check_name(name: &str, catalog: &Catalog) -> Result<()> {
    super::name::check(name, catalog)?;
    if let Ok(other) = catalog.stack(name) {
        return Err(crate::Error::InvalidName {
            name: name.to_owned(),
            reason: format!("plugin {} has a stack with the same name", other.name()),
            hint: format!("use a name such as `my_{name}`"),
        });
    }
    Ok(())
}
