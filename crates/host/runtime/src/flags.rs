//! The command-line flags that plugins add through their descriptors, and the host flags that plugins may not add.
//!
//! Plugins add `--<role> PLUGIN`, `--<role>-<option> VALUE`, `--<option> VALUE` for a stack's own options, and flags that set how many
//! subjects of a kind the chain has. A plugin with a reserved flag is rejected at load time, because the flag would never reach the plugin.

use chain_plugin_sdk::descriptor::Descriptor;
use serde_json::Value;

use super::addon::is_addon;

/// The long flag names that plugins may not use. Most are the host's own flags, from the commands that also accept plugin flags. The other
/// names are reserved words.
pub const RESERVED: [&str; 57] = [
    "adopt",
    "all",
    "as",
    "as-group",
    "as-uid",
    "cache-dir",
    "certificate-authority",
    "chain",
    "client-certificate",
    "client-key",
    "cluster",
    "color",
    "context",
    "disable-compression",
    "dry-run",
    "expose-port",
    "expose-type",
    "field-manager",
    "file",
    "filename",
    "force-conflicts",
    "grant",
    "help",
    "image-prefix",
    "image-pull-secret",
    "insecure-skip-tls-verify",
    "kubeconfig",
    "name",
    "namespace",
    "no-prune",
    "no-secrets",
    "nodes",
    "output",
    "output-dir",
    "party",
    "password",
    "plugin",
    "purge",
    "release",
    "remove",
    "request-timeout",
    "seed-image",
    "selector",
    "server",
    "stack",
    "storage-claim",
    "storage-class",
    "storage-size",
    "timeout",
    "tls-server-name",
    "token",
    "user",
    "username",
    "verbose",
    "version",
    "wait",
    "yes",
];

/// The names of host flags that were added after the first release. Older plugins may already have flags with these names, so the host does
/// not reject them. On a command that has no such host flag, the name still means the plugin's flag. The plugin's flag also gets a
/// [longer alias](longer), which works on all commands.
pub const TAKEN_LATER: [&str; 10] = [
    "accept-plugin",
    "addon",
    "addon-option",
    "allow-quorum-loss",
    "locked",
    "old-defaults",
    "remove-addon",
    "revision",
    "rollback-on-failure",
    "v",
];

/// The names of newer host flags that set a field of the chain spec. These flags were added after the first release, so a plugin may have a
/// flag with the same name. In that case, the name means the plugin's flag. The host's flag is always available under its [qualified] name.
/// When you add a flag that sets a spec field, add its name to this list.
pub const SHARED: [&str; 8] = [
    "addon",
    "addon-option",
    "platform",
    "remove-addon",
    "routes-gateway",
    "routes-listener",
    "routes-type",
    "unset",
];

/// Returns the qualified name of a flag in [`SHARED`], such as `chain.platform`. That name always refers to the host's flag.
pub fn qualified(name: &str) -> String {
    format!("chain.{name}")
}

/// Returns the longer alias of a plugin flag, such as `stack-revision`. The flag's name must be in [`TAKEN_LATER`]. The alias works on
/// every command.
pub fn longer(name: &str) -> String {
    format!("stack-{name}")
}

/// Converts a `camelCase` or `snake_case` name to a kebab-case flag name.
pub fn kebab(name: &str) -> String {
    let mut out = String::new();
    for c in name.chars() {
        if c.is_ascii_uppercase() {
            out.push('-');
            out.push(c.to_ascii_lowercase());
        } else if c == '_' {
            out.push('-');
        } else {
            out.push(c);
        }
    }
    out
}

/// A command-line flag that a plugin adds through its descriptor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flag {
    /// The flag's long name, without the leading dashes.
    pub name: String,
    /// A JSON pointer to the part of the descriptor that defines the flag.
    pub path: String,
}

/// Returns all command-line flags that a plugin's descriptor adds. A role and a subject kind may use the same flag name. Any other
/// duplicate name is an error.
pub fn added(descriptor: &Descriptor) -> Vec<Flag> {
    // Add-ons get no flags, because the host's `--addon-option` sets their options.
    if is_addon(descriptor) {
        return Vec::new();
    }
    let flag = |name: String, path: String| Flag { name, path };
    let options = descriptor
        .options
        .get("properties")
        .and_then(Value::as_object);
    let mut all = Vec::new();
    for (option, schema) in options.into_iter().flatten() {
        let path = format!("/options/properties/{option}");
        if descriptor.role.is_empty() {
            all.push(flag(kebab(option), path));
            continue;
        }
        let name = format!("{}-{}", kebab(&descriptor.role), kebab(option));
        if crate::keywords::is_secret(schema) {
            all.push(flag(format!("{name}-file"), path.clone()));
        }
        all.push(flag(name, path));
    }
    for (release, about) in &descriptor.releases {
        for (index, role) in about.roles.iter().enumerate() {
            let path = format!("/releases/{release}/roles/{index}/name");
            all.push(flag(kebab(&role.name), path));
        }
    }
    let kinds = descriptor.kinds.iter().enumerate();
    all.extend(
        kinds
            .filter(|(_, kind)| !kind.flag.is_empty())
            .map(|(index, kind)| flag(kind.flag.clone(), format!("/kinds/{index}/flag"))),
    );
    all
}

/// Returns whether a plugin has a main container whose image the user can override.
pub fn has_image(descriptor: &Descriptor) -> bool {
    let container = &descriptor.container;
    !container.is_empty()
        && descriptor
            .images
            .iter()
            .any(|image| image.name == *container)
}

/// Returns the name of the flag that sets the image of a role's main container.
pub fn image_flag(role: &str) -> String {
    format!("{}-image", kebab(role))
}

/// Returns the flags that the host generates for overriding a plugin's container image. New plugins should not use these names for options.
/// If an option already has such a name, the flag sets the option instead of the image.
pub fn images(descriptor: &Descriptor) -> Vec<Flag> {
    let flag = |role: &str, path: String| Flag {
        name: image_flag(role),
        path,
    };
    let mut all = Vec::new();
    if has_image(descriptor) && !descriptor.role.is_empty() && !is_addon(descriptor) {
        all.push(flag(&descriptor.role, "/container".to_owned()));
    }
    for (release, about) in &descriptor.releases {
        for (index, role) in about.roles.iter().enumerate() {
            let path = format!("/releases/{release}/roles/{index}/name");
            all.push(flag(&role.name, path));
        }
    }
    all
}

/// Returns the descriptor's flags whose names are reserved for the host.
pub fn reserved(descriptor: &Descriptor) -> impl Iterator<Item = Flag> {
    added(descriptor)
        .into_iter()
        .filter(|flag| RESERVED.contains(&flag.name.as_str()) || flag.name.starts_with("chain."))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn flags_are_spelled_with_dashes() {
        assert_eq!(kebab("blockInterval"), "block-interval");
        assert_eq!(kebab("chain_id"), "chain-id");
    }

    #[test]
    fn what_would_be_the_hosts_own_flag_is_found() {
        let mut plugin = Descriptor {
            role: "storage".to_owned(),
            options: json!({"properties": {"class": {}, "file": {}}}),
            ..Descriptor::default()
        };
        let found: Vec<Flag> = reserved(&plugin).collect();
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].name, "storage-class");
        assert_eq!(found[0].path, "/options/properties/class");
        plugin.role = String::new();
        plugin.options =
            json!({"properties": {"nodes": {}, "dryRun": {}, "color": {}, "mine": {}}});
        assert_eq!(reserved(&plugin).count(), 3);
        plugin.options = json!({"properties": {"revision": {}, "locked": {}}});
        assert_eq!(reserved(&plugin).count(), 0, "plugins had these first");
    }

    #[test]
    fn the_list_is_in_order_and_names_nothing_twice() {
        assert!(RESERVED.windows(2).all(|pair| pair[0] < pair[1]));
        assert!(TAKEN_LATER.iter().all(|name| !RESERVED.contains(name)));
    }
}
