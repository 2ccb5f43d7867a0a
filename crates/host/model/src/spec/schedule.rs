//! Defines the entries of `spec.schedules`. Each entry becomes a `CronJob` that runs kubectl-chain, for example to take a backup.

// Allow names without backticks in doc comments, because the field comments become descriptions in the JSON schema.
#![allow(clippy::doc_markdown)]

mod cron;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub use self::cron::{is_cron, next_run};

/// The label with the name of a schedule, on its `CronJob`, Jobs and pods.
pub const LABEL: &str = "chain.dev/schedule";
/// The example key of the age specification, which also publishes its private key.
pub const PUBLISHED_RECIPIENT: &str =
    "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

/// Why [`PUBLISHED_RECIPIENT`] is refused.
pub const PUBLISHED_REASON: &str =
    "this recipient is a published example, so anyone can decrypt its backups";

/// How to replace [`PUBLISHED_RECIPIENT`].
pub const PUBLISHED_HINT: &str =
    "use the public key that this command prints: age-keygen -o backup-key.txt";

/// Returns the names of the schedules that encrypt for [`PUBLISHED_RECIPIENT`].
pub fn with_published_recipient(schedules: &Schedules) -> impl Iterator<Item = &String> {
    schedules.iter().filter_map(|(name, schedule)| {
        let mut keys = schedule.backup.as_ref()?.recipients.iter();
        keys.any(|key| key.trim().eq_ignore_ascii_case(PUBLISHED_RECIPIENT))
            .then_some(name)
    })
}

/// The operation that a renewal schedule runs.
pub const RENEW_OPERATION: &str = "cert-renew";
/// The argument that limits [`RENEW_OPERATION`] to the certificates that expire within a number of days.
pub const RENEW_ARGUMENT: &str = "withinDays";
/// The path at which a backup pod mounts the PVC that stores the backups ([`BackupTask::claim`]).
pub const BACKUP_MOUNT: &str = "/backups";
/// The Kubernetes kinds that a scheduled job may apply. The job's RBAC Role does not allow it to write the chain's other objects.
pub const APPLIED_KINDS: [&str; 5] = [
    "ConfigMap",
    "Secret",
    "StatefulSet",
    "Deployment",
    "PodDisruptionBudget",
];

/// The environment variable that passes the [`Approval`] to a scheduled pod, as JSON.
pub const APPROVAL_VARIABLE: &str = "KUBECTL_CHAIN_APPROVAL";

/// The plugin builds and permissions that the user approved when applying a schedule. The approval is stored in the `CronJob`, so nobody
/// can gain more permissions by editing the chain's state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Approval {
    /// The approved permissions of each third-party plugin. The map key is the digest of the plugin build.
    pub builds: BTreeMap<String, std::collections::BTreeSet<String>>,
    /// The permissions that the user approved for the entries in `spec.patches`.
    pub patches: std::collections::BTreeSet<String>,
}

/// A task and the times at which it runs. Exactly one of `backup` and `renew` is set.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
#[schemars(extend("required" = ["cron"]))]
pub struct Schedule {
    /// cron expression, in UTC
    #[schemars(example = &"0 2 * * *")]
    pub cron: String,
    /// start no new runs
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(example = true, extend("default" = false))]
    pub suspend: bool,
    /// minutes after which Kubernetes ends a run
    #[schemars(example = 60, range(min = 1))]
    pub deadline_minutes: u32,
    /// image of this program; defaults to the image of its release
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"mirror.example/kubectl-chain:v0.6.0")]
    pub image: Option<String>,
    /// resource requests and limits of the container
    #[serde(skip_serializing_if = "Value::is_null")]
    #[schemars(example = json!({"limits": {"memory": "1Gi"}}), schema_with = "super::schema::resources")]
    pub resources: Value,
    /// back up the chain
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = json!({"claim": "backups", "recipients": ["age1…"]}))]
    pub backup: Option<BackupTask>,
    /// renew certificates, instead of `backup`
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = json!({"daysBefore": 45}))]
    pub renew: Option<RenewTask>,
}

impl Default for Schedule {
    fn default() -> Self {
        Self {
            cron: String::new(),
            suspend: false,
            deadline_minutes: 360,
            image: None,
            resources: Value::Null,
            backup: None,
            renew: None,
        }
    }
}

/// A scheduled backup. Exactly one of `url` and `claim` is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
#[schemars(extend("required" = ["recipients"]))]
pub struct BackupTask {
    /// S3 bucket and folder that store the backups
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"s3://backups/demo")]
    pub url: Option<String>,
    /// existing Secret with the `AWS_*` variables for `url`
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"s3-credentials")]
    pub secret: Option<String>,
    /// existing PVC that stores the backups, instead of `url`
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"backups")]
    pub claim: Option<String>,
    /// age or SSH public keys for which the backups are encrypted
    #[schemars(example = json!(["age1…"]))]
    pub recipients: Vec<String>,
    /// number of backups to keep
    #[schemars(example = 30, range(min = 1))]
    pub keep: u32,
    /// include volume data; `false` saves only the state and keys
    #[schemars(example = false)]
    pub volumes: bool,
    // The user must name the class, because a Role cannot grant the permissions to look it up.
    /// VolumeSnapshotClass for copying volumes; by default, each node restarts for a checkpoint or stops for its copy
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"csi-snapshots")]
    pub snapshot_class: Option<String>,
    /// image with `sh` and `tar` for copying volumes; defaults to each node's image
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"debian:13")]
    pub copy_image: Option<String>,
    /// stop nodes even if the chain loses quorum
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(example = true, extend("default" = false))]
    pub allow_quorum_loss: bool,
    /// stop all nodes until all volumes are copied
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(example = true, extend("default" = false))]
    pub consistent: bool,
}

impl Default for BackupTask {
    fn default() -> Self {
        Self {
            url: None,
            secret: None,
            claim: None,
            recipients: Vec::new(),
            keep: 7,
            volumes: true,
            snapshot_class: None,
            copy_image: None,
            allow_quorum_loss: false,
            consistent: false,
        }
    }
}

/// A scheduled renewal of certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RenewTask {
    /// renew the certificates that expire within this number of days
    #[schemars(example = 45, range(min = 1))]
    pub days_before: u32,
}

/// Schedules by name.
pub type Schedules = BTreeMap<String, Schedule>;

/// Returns the name of a schedule's `CronJob`, ServiceAccount, Roles and `RoleBinding` objects.
pub fn object_name(chain: &str, schedule: &str) -> String {
    format!("{chain}-{schedule}")
}

/// Splits `s3://BUCKET/KEY` into the bucket and the key, which may be empty. Returns `None` for any other text.
pub fn split_s3_url(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix("s3://")?;
    let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
    let is_bucket = bucket.starts_with(|c: char| c.is_ascii_alphanumeric())
        && bucket
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    let is_segment =
        |segment: &str| !["", ".", ".."].contains(&segment) && !segment.contains(char::is_control);
    (is_bucket && key.split_terminator('/').all(is_segment)).then_some((bucket, key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cron_expressions_match_as_in_kubernetes() {
        let tuesday = "2030-01-01T02:00:00Z".parse().unwrap();
        for (cron, next) in [
            ("0 2 * * *", "2030-01-02T02:00:00Z"),
            ("5/20 * * * *", "2030-01-01T02:05:00Z"),
            ("@midnight", "2030-01-02T00:00:00Z"),
            ("@every 1.5h30m", "2030-01-01T04:00:00Z"),
            ("*/90 ? * * *", "2030-01-01T03:00:00Z"),
            ("0 0 * * */7", "2030-01-06T00:00:00Z"),
            ("0 0 * * SAT,SUN,", "2030-01-05T00:00:00Z"),
            ("0 0 */10 * fri", "2030-01-04T00:00:00Z"),
            ("0 0 */1 * fri", "2030-01-04T00:00:00Z"),
            ("0 0 1-31 * fri", "2030-01-02T00:00:00Z"),
            ("@weekly", "2030-01-06T00:00:00Z"),
            ("0 0 20 * wed", "2030-01-02T00:00:00Z"),
            ("0 0 1 JUL *", "2030-07-01T00:00:00Z"),
        ] {
            assert_eq!(next_run(cron, tuesday), next.parse().ok(), "{cron}");
        }
        for cron in [
            "",
            "daily",
            "@DAILY",
            " @daily",
            "@every 1d",
            "@every 5",
            "0 2 * * SAT-SUN",
            "0 22-2 * * *",
            "0 0 * MON *",
            "/5 * * * *",
            "*/0 * * * *",
            "TZ=UTC 0 2 * * *",
            "* * * * * *",
            "60 * * * *",
            "0 0 L * *",
            "0 0 * * 7",
            "0 0 30 2 *",
        ] {
            assert_eq!(next_run(cron, tuesday), None, "{cron}");
        }
    }

    #[test]
    fn s3_urls_have_a_bucket_and_a_normalized_key() {
        assert_eq!(split_s3_url("s3://b"), Some(("b", "")));
        assert_eq!(split_s3_url("s3://b/a b/c/"), Some(("b", "a b/c/")));
        for url in [
            "b/a",
            "s3://",
            "s3://id:key@b/a",
            "s3://b//a",
            "s3://b/../a",
        ] {
            assert_eq!(split_s3_url(url), None, "{url}");
        }
    }
}
