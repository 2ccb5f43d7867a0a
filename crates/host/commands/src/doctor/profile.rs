//! Checks a chain against the access rules of its stack, and against a profile, which is a named set of recommended settings. For the profile `production`, also checks that
//! backups and certificate renewals are scheduled.

use anyhow::Result;
use chain_diagnostic::{Text, suggest, text};
use chain_model::finding::{Code, Finding};
use chain_render::Resolved;
use chain_render::profile::access::Access;
use chain_render::profile::{self, Fix};
use chain_render::schedules::{PUBLISHED_IMAGE, is_renewal};

use chain_engine::stored::ChainContext;

/// The name of the profile for production use. Stack plugins define the rules of all profiles. For this profile only, the engine
/// adds its own checks.
const PRODUCTION: &str = "production";

/// Returns the commands that change a setting to the value of a rule of `profile`.
fn remedy(resolved: &Resolved, fix: Fix, profile: &str) -> Text {
    let apply = suggest!("apply", resolved.chain).in_namespace(&resolved.namespace);
    match fix {
        Fix::Flag(flag) => apply.with([flag]).into(),
        Fix::Profile => apply.with(["--profile", profile]).into(),
        Fix::Edit(change) => text!(
            "{} > exported-chain.yaml\n# edit exported-chain.yaml: {change}\n{}",
            suggest!("get", resolved.chain, "-o", "yaml").in_namespace(&resolved.namespace),
            apply.with(["-f", "exported-chain.yaml"])
        ),
        Fix::Manual(advice) => advice.into(),
    }
}

/// Returns an error for each setting that lets a stranger spend, vote or administer.
pub(super) fn open_ports(chain: &ChainContext) -> Result<Vec<Finding>> {
    let (resolved, spec) = (&chain.resolved, &chain.revision.spec);
    let access = Access::of(&resolved.stack.plugin.descriptor)?;
    let old = chain.old_defaults()?;
    let close = || Fix::Flag("--old-defaults=close".to_owned());
    let findings = access
        .errors(spec.clone(), resolved)
        .into_iter()
        .map(|open| {
            let message = open.to_string();
            // Until the user has answered, `apply` refuses a single flag if other old defaults remain.
            let fix = match open.fix {
                _ if old.iter().any(|value| value.path == open.path) => close(),
                fix => fix,
            };
            Code::OpenPort
                .error(message)
                .hint(remedy(resolved, fix, PRODUCTION))
        });
    Ok(findings.collect())
}

/// Returns a warning for each setting that deviates from the profile `name`. Fails if the stack plugin's profile definitions are
/// malformed.
pub(super) fn check(chain: &ChainContext, name: &str) -> Result<Vec<Finding>> {
    let resolved = &chain.resolved;
    let stack = &resolved.stack.plugin.descriptor;
    let edit = |change: &str| remedy(resolved, Fix::Edit(change.to_owned()), name);
    let mut findings = Vec::new();
    let mut profiles = profile::declared(stack)?;
    if !profiles.contains_key(name) {
        let message = format!(
            "stack `{}` has no profile `{name}`, so the chain's settings were not checked",
            stack.stack
        );
        findings.push(if name == PRODUCTION {
            Code::CheckFailed.warning(message)
        } else {
            let known = profiles.keys().next().map_or(PRODUCTION, String::as_str);
            let command = suggest!("doctor", resolved.chain, "--profile", known);
            Code::CheckFailed
                .error(message)
                .hint(command.in_namespace(&resolved.namespace).to_string())
        });
    }
    let mut rules = profiles.remove(name).unwrap_or_default();
    if chain_engine::export::record::is_published(&chain.head, &chain.public) {
        rules.retain(|rule| !rule.changes_addresses());
    }
    for deviation in profile::check(
        &rules,
        &chain.revision.spec,
        resolved,
        &chain.topology.subjects,
    ) {
        let hint = remedy(resolved, deviation.fix, name);
        findings.push(Code::Profile.warning(deviation.message).hint(hint));
    }
    if name != PRODUCTION {
        return Ok(findings);
    }
    let active = || {
        resolved
            .spec
            .schedules
            .values()
            .filter(|schedule| !schedule.suspend)
    };
    let mut operations = resolved
        .all()
        .flat_map(|service| &service.plugin.descriptor.operations);
    let image = if PUBLISHED_IMAGE.is_some() {
        ""
    } else {
        ", image: KUBECTL_CHAIN_IMAGE"
    };
    // Suggest a different hour to each party for its scheduled backup and certificate renewal. Both tasks may stop voters, so two
    // parties should not run them at the same time.
    let rank = chain_engine::change::party_rank(&chain.head.uid, &chain.public);
    let mut report = |task: &str, key: &str, hour: u64, settings: &str| {
        let hour = (hour + 4 * rank + rank / 6) % 24;
        let hint = if resolved.spec.clusters.is_empty() {
            edit(&format!(
                "set spec.schedules.{key} to {{cron: \"0 {hour} * * *\", {settings}{image}}}"
            ))
        } else {
            "a schedule cannot reach several clusters, so run this task from your own scheduler"
                .into()
        };
        findings.push(
            Code::Profile
                .warning(format!("no active schedule {task}"))
                .hint(hint),
        );
    };
    if !active().any(|schedule| {
        schedule
            .backup
            .as_ref()
            .is_some_and(|backup| backup.volumes)
    }) {
        report(
            "backs up the chain's keys and volumes",
            "backup",
            2,
            "backup: {url: s3://BUCKET, secret: S3_SECRET, recipients: [PUBLIC_KEY]}",
        );
    }
    if operations.any(is_renewal) && active().all(|schedule| schedule.renew.is_none()) {
        report(
            "renews the chain's certificates",
            "renew",
            4,
            "renew: {daysBefore: 45}",
        );
    }
    Ok(findings)
}
