//! Refuses schedules that could never run. The user then sees the error immediately, instead of in a later scheduled run.

use chain_model::spec::image::invalid_image_reference;
use chain_model::spec::names::{invalid_label, invalid_subdomain};
use chain_model::spec::schedule::{BackupTask, RENEW_OPERATION, is_cron, split_s3_url};
use chain_model::spec::{ChainSpec, LoadedSpec, SpecError};
use plugin_yaml::json_pointer;

use super::{ExplicitValues, resources};
use crate::resolve::{DEFAULT_NAME, ResolvedService};
use crate::schedules::{PUBLISHED_IMAGE, is_renewal};

/// The longest name of a `CronJob`.
const MAX_CRON_JOB_NAME: usize = 52;

/// Checks the schedules of `spec`.
pub(in crate::resolve) fn check<'a>(
    loaded: &LoadedSpec,
    spec: &ChainSpec,
    services: impl Iterator<Item = &'a ResolvedService> + Clone,
) -> Result<(), SpecError> {
    let explicit = ExplicitValues(loaded);
    let chain = loaded.file.metadata.name.as_deref().unwrap_or(DEFAULT_NAME);
    let plugins = services.clone().map(|service| &service.plugin);
    let too_large = plugins.filter(|plugin| {
        !plugin.is_built_in() && !plugin.is_placeholder() && matches!(plugin.storable(), Ok(None))
    });
    let can_renew = services
        .flat_map(|service| &service.plugin.descriptor.operations)
        .any(is_renewal);
    for (name, schedule) in &spec.schedules {
        let pointer = format!("/spec/schedules/{}", json_pointer::escape(name));
        let require = |key: &str, is_met: bool, message: &str| {
            require(&explicit, &format!("{pointer}{key}"), is_met, message)
        };
        let longest = MAX_CRON_JOB_NAME.saturating_sub(chain.len() + 1);
        explicit.refuse_value(&pointer, name, || invalid_label(name, longest))?;
        require(
            "",
            spec.clusters.is_empty(),
            "a schedule cannot reach the additional clusters of this chain",
        )?;
        require(
            "",
            schedule.backup.is_some() != schedule.renew.is_some(),
            "set either `backup` or `renew`",
        )?;
        require(
            "/cron",
            is_cron(&schedule.cron),
            "expected a cron expression with five fields, such as \"0 2 * * *\"; as in Kubernetes, ranges must ascend, and Sunday is 0",
        )?;
        require(
            "/deadlineMinutes",
            schedule.deadline_minutes > 0,
            "expected at least 1",
        )?;
        resources::check(
            &explicit,
            &format!("{pointer}/resources"),
            &schedule.resources,
        )?;
        if let Some(backup) = &schedule.backup {
            check_backup(&explicit, &format!("{pointer}/backup"), backup)?;
        }
        if let Some(renew) = &schedule.renew {
            require(
                "/renew/daysBefore",
                renew.days_before > 0,
                "expected at least 1",
            )?;
            require(
                "/renew",
                can_renew,
                &format!("no plugin of this chain can run `{RENEW_OPERATION}` on a schedule"),
            )?;
        }
        if let Some(image) = &schedule.image {
            explicit.refuse_value(&format!("{pointer}/image"), image, || {
                invalid_image_reference(image)
            })?;
        } else if let Some(plugin) = too_large.clone().next() {
            // Refuse the schedule, because its pod could not load the plugin. Do so even if the user did not change the schedule in this
            // command: a flag may have just added the plugin.
            let message = format!(
                "schedules.{name}: plugin `{}` is too large to be stored with the chain",
                plugin.name()
            );
            let hint = "set the schedule's `image` to an image in which the plugin is installed";
            return Err(loaded.refuse(&pointer, message, Some(hint.to_owned())));
        } else {
            require(
                "",
                PUBLISHED_IMAGE.is_some(),
                "this build has no published image; build one with `make image`, and set `image`",
            )?;
        }
    }
    Ok(())
}

fn check_backup(
    explicit: &ExplicitValues<'_>,
    pointer: &str,
    backup: &BackupTask,
) -> Result<(), SpecError> {
    let url = backup.url.as_deref();
    for (key, is_met, message) in [
        (
            "",
            url.is_some() != backup.claim.is_some(),
            "set either `url` or `claim`",
        ),
        (
            "/url",
            url.is_none_or(|url| split_s3_url(url).is_some()),
            "expected s3://BUCKET or s3://BUCKET/FOLDER",
        ),
        (
            "/secret",
            url.is_some() || backup.secret.is_none(),
            "this key requires `url`",
        ),
        (
            "/recipients",
            !backup.recipients.is_empty(),
            "expected at least one public key",
        ),
        ("/keep", backup.keep > 0, "expected at least 1"),
        (
            "/consistent",
            !backup.consistent || (backup.volumes && backup.snapshot_class.is_none()),
            "this key cannot be combined with `snapshotClass` or `volumes: false`",
        ),
    ] {
        require(explicit, &format!("{pointer}{key}"), is_met, message)?;
    }
    for (key, name) in [
        ("secret", &backup.secret),
        ("claim", &backup.claim),
        ("snapshotClass", &backup.snapshot_class),
    ] {
        explicit.refuse_if(&format!("{pointer}/{key}"), || {
            invalid_subdomain(name.as_ref()?)
        })?;
    }
    explicit.refuse_if(&format!("{pointer}/copyImage"), || {
        invalid_image_reference(backup.copy_image.as_ref()?)
    })
}

fn require(
    explicit: &ExplicitValues<'_>,
    pointer: &str,
    is_met: bool,
    message: &str,
) -> Result<(), SpecError> {
    explicit.refuse_if(pointer, || (!is_met).then(|| message.to_owned()))
}
