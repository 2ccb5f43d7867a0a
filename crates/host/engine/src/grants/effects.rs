//! What each permission allows, in one line.

use chain_render::manifest::unchecked_effect;

/// The known permissions. Each entry has the permission's name, whether it is dangerous, and what it allows. A name that ends with
/// `:` covers all permissions with that prefix. [`unchecked_effect`] describes the permissions that are not listed.
#[rustfmt::skip]
const EFFECTS: [(&str, bool, &str); 38] = [
    ("capabilities", true, "keeps the default Linux capabilities of its containers"),
    ("capability:", true, "adds this Linux capability to its containers"),
    ("cloudRole", true, "gives its pods a role in your cloud account"),
    ("connect", false, "reads the chain's addresses, public variables and certificates"),
    ("connect:credentials", true, "puts the private key of an application into its pods"),
    ("dataSource", true, "copies or attaches other volumes, which may contain keys"),
    ("env:", false, "`connect` sets this variable for your programs"),
    ("escalation", true, "lets its processes gain privileges, for example with setuid"),
    ("exec:", true, "runs commands in this container, and can read the keys there"),
    ("externalIPs", true, "can intercept the cluster's traffic to any IP address"),
    ("externalName", false, "points a Service at a host outside the chain"),
    ("field:", true, "sets a Kubernetes field whose effect the host does not know"),
    ("hostIPC", true, "shares memory with the processes of the Kubernetes node"),
    ("hostNetwork", true, "uses the network of the Kubernetes node, and bypasses NetworkPolicies"),
    ("hostPID", true, "sees all processes of the Kubernetes node"),
    ("hostPath", true, "mounts any folder of the Kubernetes node, including other pods' keys"),
    ("hostPort", false, "opens a port on the Kubernetes node"),
    ("image:", false, "runs this image, which you cannot replace under `images`"),
    ("ingress", false, "publishes a Service under a host name that you did not set"),
    ("keep", false, "leaves objects in the cluster after the chain is deleted"),
    ("kind:", false, "creates objects of this kind; their pods pass the usual checks"),
    ("loadBalancer", false, "creates a load balancer, which may be public and cost money"),
    ("nodeName", false, "places its pods on a Kubernetes node without the scheduler"),
    ("nodePort", false, "opens a port on all Kubernetes nodes"),
    ("nodeVolumes", true, "mounts the volumes of your nodes, which may contain their keys"),
    ("privileged", true, "runs containers with full control of the Kubernetes node"),
    ("probeHost", false, "lets the kubelet send probes to other hosts"),
    ("procMount", true, "unmasks /proc in its containers"),
    ("read:", true, "receives this file or variable from your computer"),
    ("root", true, "runs containers as root"),
    ("seLinux", true, "chooses the SELinux labels of its containers"),
    ("secretType:", true, "creates Secrets of this type, such as ServiceAccount tokens"),
    ("sidecar", true, "adds containers to your nodes, which reach ports without authentication"),
    ("sysctl:", true, "sets this kernel parameter"),
    ("take:", true, "reads this private key or password of another plugin"),
    ("token", true, "calls the Kubernetes API with its ServiceAccount"),
    ("unconfined", true, "turns off seccomp or AppArmor for its containers"),
    ("volume:", true, "mounts volumes of this type, which may contain others' data"),
];

/// Name suffixes of environment variables that usually hold only data, such as an address or a credential. Any other variable counts
/// as dangerous, because a variable such as `GNUMAKEFLAGS` can make programs run other code.
const DATA_ENDINGS: [&str; 9] = [
    "ADDRESS", "FROM", "ID", "KEY", "PASSWORD", "PORT", "TOKEN", "URL", "USER",
];

/// Returns whether a permission is dangerous, and a description of what it allows. A dangerous permission can expose keys, the Kubernetes
/// node or the user's workstation.
pub(super) fn of(permission: &str) -> (bool, &'static str) {
    if let Some(variable) = permission.strip_prefix("env:") {
        let ending = variable.rsplit('_').next().unwrap_or_default();
        if !DATA_ENDINGS.contains(&ending) {
            let effect =
                "`connect` sets this variable, which may make your programs run other code";
            return (true, effect);
        }
    } else if let Some(effect) = unchecked_effect(permission) {
        return (true, effect);
    }
    let found = EFFECTS.iter().find(|(name, ..)| {
        permission == *name || (name.ends_with(':') && permission.starts_with(name))
    });
    found.map_or(
        (true, "unknown to this version of kubectl-chain"),
        |(_, is_dangerous, effect)| (*is_dangerous, *effect),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_documented_permission_has_an_effect() {
        let page = include_str!("../../../../../docs/reference/contract.md");
        let (_, table) = page.split_once("| Permission | Allows |").unwrap();
        let rows = table.lines().skip(2).take_while(|row| row.starts_with('|'));
        let cells = rows.filter_map(|row| row.split('|').nth(1));
        let names: Vec<&str> = cells
            .flat_map(|cell| cell.split('`').skip(1).step_by(2))
            .collect();
        assert!(names.len() > 30, "{names:?}");
        for name in names {
            assert!(!of(name).1.starts_with("unknown"), "{name}");
        }
    }

    #[test]
    fn dangerous_permissions_differ_from_harmless_ones() {
        for name in [
            "hostPath",
            "rbac",
            "take:msp/key",
            "env:GNUMAKEFLAGS",
            "kind:a/B",
            "new",
        ] {
            assert!(of(name).0, "{name}");
        }
        for name in ["env:EXPLORER_URL", "connect", "kind:batch/Job"] {
            assert!(!of(name).0, "{name}");
        }
    }
}
