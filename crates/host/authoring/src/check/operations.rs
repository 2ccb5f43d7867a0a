//! Checks the operations, hooks and file formats that a plugin declares. Every name that they refer to must exist. The component must also
//! export the interfaces that they need.

use chain_plugin_sdk::descriptor::{Operation, Phase};
use chain_runtime::keywords::OperationKeywords;

use super::contract::interface;
use super::options::check_schema;
use super::{Check, CheckedPlugin, first_duplicate, is_word};
use chain_operate::operate::{
    AFTER_START, BACKUP, BEFORE_CHANGE, BEFORE_RESTART, CHOOSE_OPTIONS, CONNECT, GATE, HOOKS,
    METRICS, OBSERVE, QUORUM, READY, STATUS,
};
use chain_operate::run_state::covers;
use chain_runtime::Runtime;

/// The hooks that receive no secrets, because they run during `apply`, `status` and monitoring.
const HOOKS_WITHOUT_SECRETS: [&str; 9] = [
    BACKUP,
    BEFORE_CHANGE,
    BEFORE_RESTART,
    CHOOSE_OPTIONS,
    GATE,
    METRICS,
    OBSERVE,
    READY,
    STATUS,
];

/// Checks all operations and formats.
pub fn check(subject: &CheckedPlugin<'_>, runtime: &Runtime) -> Check {
    let mut check = Check::new("operations");
    let descriptor = subject.descriptor();
    if let Some((index, name)) = first_duplicate(
        descriptor
            .operations
            .iter()
            .map(|operation| operation.name.as_str()),
    ) {
        let path = format!("/operations/{index}/name");
        check.fault(path, format!("`{name}` is listed twice"), None);
    }
    for (index, operation) in descriptor.operations.iter().enumerate() {
        check_operation(
            subject,
            &mut check,
            &format!("/operations/{index}"),
            operation,
        );
    }
    if let Ok(interfaces) = subject.plugin.interfaces(runtime) {
        let exports = |name: &str| {
            interfaces
                .exports
                .iter()
                .any(|export| interface(export) == Some(name))
        };
        let asked = [
            (
                "operate",
                !subject.plugin.declared().operations.is_empty(),
                "/operations",
            ),
            (
                "convert",
                descriptor
                    .formats
                    .iter()
                    .any(|format| format.read || format.write),
                "/formats",
            ),
            ("stack", subject.is_stack(), "/role"),
        ];
        for (name, wanted, path) in asked {
            match (wanted, exports(name)) {
                (true, false) => {
                    let message = format!("the component does not export the interface `{name}`");
                    check.fault(
                        path,
                        message,
                        Some("add the interface to the SDK macro export_plugin!"),
                    );
                }
                (false, true) if !subject.plugin.is_template() => {
                    let message = format!(
                        "the component exports `{name}`, but the descriptor does not use it"
                    );
                    check.warn(path, message, None);
                }
                _ => {}
            }
        }
    }
    if let Some((index, name)) =
        first_duplicate(descriptor.formats.iter().map(|format| format.name.as_str()))
    {
        let path = format!("/formats/{index}/name");
        check.fault(path, format!("`{name}` is listed twice"), None);
    }
    let hooks = descriptor
        .operations
        .iter()
        .filter(|operation| !operation.hook.is_empty())
        .count();
    check.detail = format!(
        "{} (hooks: {hooks}); formats {}",
        descriptor.operations.len(),
        descriptor.formats.len()
    );
    check
}

fn check_operation(
    subject: &CheckedPlugin<'_>,
    check: &mut Check,
    path: &str,
    operation: &Operation,
) {
    let descriptor = subject.descriptor();
    if !is_word(&operation.name) {
        let message = format!(
            "invalid name `{}`: expected lowercase letters, digits, `_` or `-`",
            operation.name
        );
        check.fault(format!("{path}/name"), message, None);
    }
    if operation.summary.is_empty() && operation.hook.is_empty() {
        check.warn(format!("{path}/summary"), "must not be empty", None);
    }
    let about = if operation.kind.is_empty() {
        "chain"
    } else {
        &operation.kind
    };
    if let Some(kinds) = subject.kinds() {
        for kind in std::iter::once(about).chain(operation.covers.iter().map(String::as_str)) {
            if !kinds.iter().any(|known| known == kind) {
                check.fault(
                    format!("{path}/kind"),
                    format!("unknown kind `{kind}`"),
                    None,
                );
            }
        }
    }
    let hooks = [&[AFTER_START], HOOKS.as_slice()].concat();
    if !operation.hook.is_empty() && !hooks.contains(&operation.hook.as_str()) {
        let message = format!("unknown hook `{}`", operation.hook);
        let hint = format!("hooks: {}", hooks.join(", "));
        check.fault(format!("{path}/hook"), message, Some(&hint));
    }
    if !operation.covers.is_empty() && (operation.hook.is_empty() || about != "chain") {
        check.fault(
            format!("{path}/covers"),
            "`covers` only applies to a hook on the whole chain",
            None,
        );
    }
    if operation.hook == QUORUM && operation.covers.is_empty() {
        check.fault(
            format!("{path}/covers"),
            "the hook `quorum` must list the subject kinds that vote",
            Some("add a kind such as `node`; the hook is called when a subject of that kind is removed, stopped or restarted"),
        );
    }
    if operation.hook == OBSERVE && operation.covers.is_empty() {
        check.fault(
            format!("{path}/covers"),
            "the hook `observe` must list the subject kinds that it queries",
            Some("add a kind such as `node`"),
        );
    }
    if operation.hook == CONNECT && about != "chain" {
        let message = "the hook `connect` only applies to the whole chain";
        check.fault(format!("{path}/kind"), message, None);
    }
    if !operation.columns.is_empty() && operation.hook != STATUS {
        check.fault(
            format!("{path}/columns"),
            "`columns` only applies to the hook `status`",
            None,
        );
    }
    if !["", "chain"].contains(&operation.secrets_of.as_str()) {
        let message = format!(
            "invalid value `{}`: expected `chain` or an empty string",
            operation.secrets_of
        );
        check.fault(format!("{path}/secretsOf"), message, None);
    }
    for name in &operation.secrets {
        let own = descriptor
            .kept
            .iter()
            .any(|item| item.secret && covers(&item.name, name));
        let taken = descriptor
            .takes
            .iter()
            .any(|take| take.item == *name && take.phases.contains(&Phase::Operate));
        if !own && !taken {
            let message = format!(
                "`{name}` is not a secret that the plugin keeps, or takes in the operate phase"
            );
            check.fault(format!("{path}/secrets"), message, None);
        }
    }
    if !operation.secrets.is_empty()
        && !OperationKeywords::of(operation).authenticates
        && HOOKS_WITHOUT_SECRETS.contains(&operation.hook.as_str())
    {
        let message = format!("the hook `{}` cannot read secrets", operation.hook);
        check.fault(format!("{path}/secrets"), message, None);
    }
    check_schema(check, &format!("{path}/args"), &operation.args);
}
