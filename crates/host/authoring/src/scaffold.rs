//! Generates the project files for a new plugin. Without any edits, the generated project builds, passes its tests and renders a chain.

mod derived;
mod javascript;
mod jinja;
mod name;
mod project;
mod rust;
mod sdk;
mod stack;
mod template;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::{Catalog, Runtime, SharedPlugin, is_file_name, nearest};

pub use self::jinja::generate_addon;
pub use self::project::Files;
use self::project::Project;
pub use self::sdk::Sdk;
pub use self::stack::{generate_stack, generate_template_stack};
use crate::error::{Error, Result, cannot};
use crate::role_example::{RoleExample, RoleOfStack};
use crate::sample_chain::{SEED, SampleChain, SampleChainError};

/// The plugin to generate.
pub struct Request<'a> {
    /// The name of the plugin.
    pub name: &'a str,
    /// The descriptor of the plugin's stack.
    pub stack: &'a Descriptor,
    /// The role that the plugin implements.
    pub role: &'a str,
    /// The language of the project.
    pub language: Language<'a>,
}

/// The language of a project.
#[derive(Clone, Copy)]
pub enum Language<'a> {
    /// Rust, with the plugin SDK.
    Rust {
        /// Where the project gets the SDK.
        sdk: Sdk<'a>,
    },
    /// JavaScript, compiled to a component.
    JavaScript,
    /// Jinja templates, which need no compiler.
    Template,
}

/// A generated plugin project that has not been written to disk yet.
pub struct Generated {
    /// The files of the project.
    pub files: Files,
    /// The error from rendering the sample chain, if that failed. In that case, the project's example values were generated from the
    /// stack's schemas instead of copied from an existing plugin.
    pub sample_error: Option<SampleChainError>,
}

/// Finds the plugin of a stack by the stack's name or by the path of its file.
pub fn find_stack(stack: &str, catalog: &mut Catalog) -> Result<SharedPlugin> {
    let plugin = if is_file_name(stack) {
        catalog.find(stack)?
    } else {
        catalog.stack(stack)?
    };
    let Descriptor { name, role, .. } = &plugin.descriptor;
    if !role.is_empty() {
        let (name, role) = (name.clone(), role.clone());
        return Err(Error::NotAStack { name, role });
    }
    Ok(plugin)
}

/// Generates the files of a project. Fails if the role is unknown, the name is invalid or taken, or the SDK is not found.
pub fn generate(request: &Request<'_>, catalog: &Catalog, runtime: &Runtime) -> Result<Generated> {
    let Request {
        name,
        stack,
        role,
        language,
    } = *request;
    let role = RoleOfStack::find(stack, role).ok_or_else(|| unknown_role(stack, role))?;
    name::check(name, catalog)?;
    if let Some(extended) = required_stack(role, catalog, runtime) {
        return generate(
            &Request {
                stack: &extended.descriptor,
                ..*request
            },
            catalog,
            runtime,
        );
    }
    let sdk = match language {
        Language::Rust { sdk } => Some(sdk::dependency(sdk)?),
        Language::JavaScript | Language::Template => None,
    };
    let (example, sample_error) = RoleExample::begin(role, catalog, runtime);
    let project = Project {
        descriptor: example.descriptor(name),
        example,
        default_release: stack.default_release.clone(),
    };
    let sample = jinja::sample_files(&project).filter(|_| matches!(language, Language::Template));
    let sources = sample.or_else(|| derived::sources(&project, role, language, catalog, runtime));
    let mut files = match (sdk, language, &sources) {
        (Some(sdk), _, Some(_)) => rust::frame(&project, &sdk),
        (Some(sdk), _, None) => rust::files(&project, &sdk),
        (None, Language::Template, Some(_)) => jinja::frame(&project),
        (None, Language::Template, None) => jinja::files(&project)?,
        (None, _, Some(_)) => javascript::frame(&project),
        (None, _, None) => javascript::files(&project),
    };
    files.extend(sources.unwrap_or_default());
    Ok(Generated {
        files,
        sample_error,
    })
}

/// Handles a stack that extends another stack (its base). Returns the base stack if the new plugin should be generated for the base
/// instead. A plugin for the base works in both stacks.
///
/// This applies when the role's existing plugin belongs to the base, and fails to render a default chain of the extending stack.
fn required_stack(
    role: RoleOfStack<'_>,
    catalog: &Catalog,
    runtime: &Runtime,
) -> Option<SharedPlugin> {
    let usual = role
        .usual_plugin(catalog)
        .filter(|usual| usual.is_built_in() && usual.descriptor.stack != role.stack.stack)?;
    let mut chain = SampleChain::file(&usual, catalog, Some(role.release));
    chain.file.spec.stack = Some(role.stack.stack.clone());
    SampleChain::make(chain, catalog, SEED, runtime).err()?;
    catalog.stack(&usual.descriptor.stack).ok()
}

fn unknown_role(stack: &Descriptor, role: &str) -> Error {
    let releases = stack.releases.values();
    let known: BTreeSet<&str> = releases
        .flat_map(|release| &release.roles)
        .map(|role| role.name.as_str())
        .collect();
    let hint = match nearest(role, known.iter().copied()) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("available roles: {}", Vec::from_iter(known).join(", ")),
    };
    let (stack, role) = (stack.stack.clone(), role.to_owned());
    Error::UnknownRole { stack, role, hint }
}

/// Writes the files and returns their paths. Writes nothing if any of them already exists.
pub fn write(folder: &Path, files: &Files) -> Result<Vec<PathBuf>> {
    let paths: Vec<PathBuf> = files.keys().map(|path| folder.join(path)).collect();
    if let Some(taken) = paths.iter().find(|path| path.symlink_metadata().is_ok()) {
        return Err(Error::Exists(taken.clone()));
    }
    for (path, text) in paths.iter().zip(files.values()) {
        let parent = path.parent().unwrap_or(folder);
        std::fs::create_dir_all(parent).map_err(cannot("create", parent))?;
        // Use `create_new`, because another program may have created the file since the check above.
        std::fs::File::create_new(path)
            .and_then(|mut file| file.write_all(text.as_bytes()))
            .map_err(cannot("write", path))?;
    }
    Ok(paths)
}
