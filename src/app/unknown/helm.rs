//! Tips for the commands and flags that users know from Helm and kubectl.

/// Returns the tip for an unknown subcommand of `parent`, which is `None` at the top level.
pub(super) fn command_tip(parent: Option<&str>, word: &str) -> Option<&'static str> {
    Some(match (parent, word) {
        (None, "install") => "use 'create' for a chain, or 'plugin install' for a plugin",
        (None, "upgrade" | "update") => "use 'apply' for a chain, or 'plugin update' for a plugin",
        (None, "uninstall" | "remove") => {
            "use 'delete' for a chain, or 'plugin remove' for a plugin"
        }
        (None, "rollout") => "use 'status', 'wait', 'history', 'restart' or 'rollback'",
        (None, "template" | "lint") => "use 'create --dry-run=client -o yaml'",
        (None, "edit" | "patch") => {
            "save the output of 'get NAME -o yaml', edit the file, and use 'apply -f FILE'"
        }
        (None, "show") => "use 'describe' for a chain, or 'explain' for the options of a stack",
        (None, "repo") => "use 'plugin index'",
        (None, "search") => "use 'plugin search'",
        (Some("plugin"), "uninstall" | "delete") => "use 'plugin remove'",
        (Some("plugin"), "upgrade") => "use 'plugin update'",
        _ => return None,
    })
}

/// Returns the tip for an unknown flag of a command that takes a chain's spec.
pub(super) fn flag_tip(flag: &str) -> Option<&'static str> {
    Some(match flag {
        "set" | "set-string" | "set-file" | "set-json" | "set-literal" => {
            "each option has its own flag, which 'explain STACK' describes; you can also pass a chain.yaml with '-f FILE', or use '--addon-option' for an add-on"
        }
        "values" => "pass a chain.yaml with '-f FILE' (--filename)",
        "version" => {
            "use '--release' for the release of the stack, or '--ROLE-image' for the version of a program"
        }
        "atomic" => "use 'apply --rollback-on-failure'",
        "install" => "omit this flag: 'apply' with -f or --stack creates a missing chain",
        "create-namespace" => "omit this flag: 'create' and 'apply' create a missing namespace",
        "reuse-values" => "omit this flag: 'apply NAME' keeps the settings that you do not pass",
        "reset-values" => "use '--unset NAME.OPTION' to return an option to its default",
        "kube-context" => "use '--context'",
        "replicas" => "use '--nodes', or a count that 'explain STACK' lists",
        _ => return None,
    })
}
