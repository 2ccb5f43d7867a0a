//! Checks that the WebAssembly component follows the plugin contract. This covers its imports and exports, and that `describe` returns the
//! embedded descriptor.

use std::sync::Arc;

use chain_diagnostic::diagnostic;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_toolchain::CONTRACT_VERSION;

use super::{Check, CheckedPlugin};
use chain_runtime::sandbox::EmptyView;
use chain_runtime::{Plugin, Runtime, Sandbox};

/// The interfaces that a plugin may import.
const IMPORTS: [&str; 2] = ["host", "types"];
/// The interfaces that a plugin may export. The first is required.
const EXPORTS: [&str; 4] = ["plugin", "stack", "convert", "operate"];

/// Extracts the interface name from an import or export name, such as `host` from `chain:plugin/host@VERSION`. Returns `None` unless the
/// version is this host's contract version, or an earlier version with the same major number.
pub fn interface(name: &str) -> Option<&str> {
    let (interface, version) = name.strip_prefix("chain:plugin/")?.split_once('@')?;
    let numbers: Vec<u16> = version
        .split('.')
        .filter_map(|number| number.parse().ok())
        .collect();
    let (major, minor, _) = CONTRACT_VERSION;
    match numbers.as_slice() {
        [a, b, _] if *a == major && *b <= minor => Some(interface),
        _ => None,
    }
}

/// Checks the component's imports and exports.
pub fn check(subject: &CheckedPlugin<'_>, runtime: &Runtime) -> Check {
    let mut check = Check::new("contract");
    let (major, minor, patch) = CONTRACT_VERSION;
    let interfaces = match subject.plugin.interfaces(runtime) {
        Ok(interfaces) => interfaces,
        Err(fault) => return Check::failed("contract", diagnostic!("{fault}")),
    };
    for name in &interfaces.imports {
        if interface(name).is_some_and(|imported| IMPORTS.contains(&imported)) {
            continue;
        }
        let hint = if name.starts_with("wasi:") {
            "to build for wasm32-unknown-unknown, run: kubectl chain plugin build"
        } else {
            "a plugin can only import the interfaces in wit/contract.wit"
        };
        check.fault(
            "",
            format!("the plugin imports {name}, which the host does not provide"),
            Some(hint),
        );
    }
    let mut own = Vec::new();
    for name in &interfaces.exports {
        match interface(name).filter(|exported| EXPORTS.contains(exported)) {
            Some(interface) => own.push(interface),
            None => check.fault(
                "",
                format!("the plugin exports {name}, which is not part of the contract"),
                Some("export only the interfaces in wit/contract.wit"),
            ),
        }
    }
    if !own.contains(&"plugin") {
        check.fault(
            "",
            "the component does not export the interface `plugin`",
            Some("call the SDK macro export_plugin!(MyPlugin)"),
        );
    }
    check.detail = format!("{major}.{minor}.{patch}; exports {}", own.join(", "));
    check
}

/// Checks that the function `describe` returns the same descriptor that the component has in its custom section. Authors write `describe`,
/// but hosts read the custom section.
pub fn describe(subject: &CheckedPlugin<'_>, runtime: &Runtime) -> Check {
    let mut check = Check::new("describe");
    let described =
        Sandbox::new(runtime, subject.plugin, Arc::new(EmptyView)).and_then(|mut sandbox| {
            let first = sandbox.describe()?;
            Ok((first, sandbox.describe()?))
        });
    let (first, second) = match described {
        Ok(both) => both,
        Err(fault) => return Check::failed("describe", diagnostic!("{fault}")),
    };
    if first != second {
        check.fault(
            "",
            "`describe` returned a different descriptor on the second call",
            Some("return the same descriptor every time"),
        );
    }
    let same = subject.plugin.stamped() == Some(first.as_bytes())
        || serde_json::from_str::<Descriptor>(&first).is_ok_and(|described| {
            let declared = subject.plugin.declared();
            described == *declared || Plugin::marked(&described) == *declared
        });
    if !same {
        check.fault(
            "",
            "the section `chain:descriptor` does not match the result of `describe`",
            Some("to update the section, run: kubectl chain plugin build"),
        );
    }
    check.detail = "matches the embedded descriptor".to_owned();
    check
}

#[cfg(test)]
mod tests {
    use super::interface;

    #[test]
    fn an_interface_is_of_this_contract_or_of_none() {
        assert_eq!(interface("chain:plugin/stack@1.0.0"), Some("stack"));
        assert_eq!(interface("chain:plugin/stack@2.0.0"), None);
        assert_eq!(interface("chain:plugin/stack"), None);
        assert_eq!(interface("wasi:cli/environment@0.2.0"), None);
    }
}
