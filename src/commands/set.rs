//! `kubectl chain set image`: changes the images of services.

use std::time::Duration;

use anyhow::{Context as _, bail};
use chain_diagnostic::diagnostic;
use clap::{Args, Subcommand};
use serde_json::{Map, Value, json};

use super::Context;
use super::change::run_request;
use crate::cli::change::{DryRun, Settings};
use crate::cli::plugin_files::PluginFiles;
use chain_cluster::Connection;
use chain_commands::node_arguments;
use chain_engine::change::{Options, Request};
use chain_engine::transaction::exclusive;
use chain_render::ResolvedService;

/// Change one setting of a chain
#[derive(Debug, Clone, Subcommand)]
#[command(after_help = "Examples:
  # Change the image of one service
  kubectl chain set image consensus=registry.example/consensus:v2")]
pub enum Set {
    /// Change the images of services
    #[command(name = "image")]
    Image(SetImage),
}

/// Change the images of services
///
/// Identify a service by its role or container name, as shown by `status -o yaml`.
/// Pods are replaced one at a time. The `apply` command does the same with one
/// flag per role, such as --consensus-image.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Change the image of one service
  kubectl chain set image consensus=registry.example/consensus:v2

  # Check an upgrade without restarting any node
  kubectl chain set image demo client=hyperledger/besu:26.8.0 --dry-run

  # Change two images of the chain demo
  kubectl chain set image demo kms=mirror/kms:v2 network=mirror/net:v2")]
pub struct SetImage {
    /// Services and their new images, optionally after the chain's name
    #[arg(value_name = "ROLE=IMAGE", required = true)]
    pub images: Vec<String>,
    /// The chain, if the namespace has several
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Wait until all nodes are ready and the network can commit transactions
    #[arg(long)]
    pub wait: bool,
    /// Timeout for each wait, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Change nodes even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
    /// Preview the changes without applying them
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true)]
    pub dry_run: DryRun,
}

impl Set {
    /// Runs the subcommand.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        match self {
            Self::Image(command) => exclusive(command.run(context)).await,
        }
    }
}

impl SetImage {
    async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = self.chain.as_deref();
        let dry_run = self.dry_run;
        let mut stored = context
            .read_chain_for(&connection, chain, &self.images)
            .await?;
        if dry_run == DryRun::None {
            stored = context
                .engine
                .own(&stored, "set image", &context.progress)
                .await?;
        }
        let words = node_arguments::without_chain(&self.images, &stored.head);
        if words.is_empty() {
            bail!(
                diagnostic!("missing argument: expected ROLE=IMAGE").hint(known(&stored.services))
            );
        }
        let mut file = stored.file().await?;
        let mut services: Map<String, Value> =
            serde_json::from_value(serde_json::to_value(&file.spec.services)?)?;
        // Mark the changed entries as set by the user, so that an upgrade keeps their images.
        let (mut roles, mut entries) = (Vec::new(), Vec::new());
        for word in words {
            let Some((name, image)) = word.split_once('=').filter(|(_, image)| !image.is_empty())
            else {
                bail!(diagnostic!("`{word}`: expected ROLE=IMAGE").hint(known(&stored.services)));
            };
            let Some(service) = find(name, &stored.services) else {
                bail!(
                    diagnostic!(
                        "chain `{}` has no service `{name}` with an image",
                        stored.head.chain
                    )
                    .hint(known(&stored.services))
                );
            };
            let siblings = stored.services.iter().filter(|other| {
                other.role == service.role && other.is_addon() == service.is_addon()
            });
            let index = siblings
                .take_while(|other| other.instance != service.instance)
                .count();
            let mut addons = file.spec.addons.iter_mut().filter(|_| service.is_addon());
            if let Some(addon) = addons.find(|addon| addon.name.as_ref() == Some(&service.instance))
            {
                addon.image = Some(image.to_owned());
                roles.push(service.instance.clone());
                entries.push(format!("addons/{index}"));
                continue;
            }
            let role = service.role.clone();
            let now = services.remove(&role);
            let now = with_image(now.unwrap_or_default(), &role, &service.instance, image);
            entries.push(if now.is_array() {
                format!("services/{role}/{index}")
            } else {
                format!("services/{role}")
            });
            services.insert(role.clone(), now);
            roles.push(role);
        }
        file.spec.services = serde_json::from_value(Value::Object(services))
            .context("the chain's spec is not valid after this change")?;
        let options = Options {
            refuse_pending: true,
            wait: self.wait,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            command: Some(format!("set image {}", roles.join(" "))),
            ..Options::default()
        };
        let settings = Settings::new(options, dry_run);
        let mut request = Request::new(file, settings.options.clone());
        request.spec.flags.extend(
            entries
                .into_iter()
                .map(|entry| (format!("/spec/{entry}/image"), "set image".to_owned())),
        );
        if dry_run != DryRun::None {
            return run_request(request, &settings, context).await;
        }
        let outcome = context.engine.change(request, &context.progress).await?;
        context.halt_risk.set(outcome.halt_risk);
        Ok(true)
    }
}

/// Finds a service that has its own image, by instance name, role or container name.
fn find<'s>(name: &str, services: &'s [ResolvedService]) -> Option<&'s ResolvedService> {
    let with_image = || services.iter().filter(|service| has_image(service));
    let by_instance = with_image().find(|service| service.instance == name);
    by_instance
        .or_else(|| with_image().find(|service| service.role == name))
        .or_else(|| with_image().find(|service| service.plugin.descriptor.container == name))
}

fn has_image(service: &ResolvedService) -> bool {
    chain_runtime::flags::has_image(&service.plugin.descriptor)
}

fn known(services: &[ResolvedService]) -> String {
    let roles = services.iter().filter(|service| has_image(service));
    let roles: Vec<&str> = roles
        .map(|service| {
            if service.is_addon() {
                &*service.instance
            } else {
                &*service.role
            }
        })
        .collect();
    format!("available roles: {}", roles.join(", "))
}

/// Sets the image in a role's spec entry, which is either a single service or a list of instances.
fn with_image(said: Value, role: &str, instance: &str, image: &str) -> Value {
    match said {
        Value::Array(mut all) => {
            for one in all.iter_mut().filter_map(Value::as_object_mut) {
                let name = one.get("name").and_then(Value::as_str).unwrap_or(role);
                if name == instance {
                    one.insert("image".to_owned(), image.into());
                }
            }
            Value::Array(all)
        }
        Value::Object(mut one) => {
            one.insert("image".to_owned(), image.into());
            Value::Object(one)
        }
        // The short form, such as `kms: kms_sm`, contains only the plugin name.
        Value::String(plugin) => json!({"plugin": plugin, "image": image}),
        _ => json!({"image": image}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_image_changes_whatever_form_the_spec_has() {
        let set = |said: Value| with_image(said, "client", "b", "x:2");
        assert_eq!(
            set(json!({"plugin": "p", "image": "x:1"})),
            json!({"plugin": "p", "image": "x:2"})
        );
        assert_eq!(set(json!("p")), json!({"plugin": "p", "image": "x:2"}));
        assert_eq!(set(Value::Null), json!({"image": "x:2"}));
        let list = json!([{"name": "a", "image": "x:1"}, {"name": "b"}]);
        assert_eq!(
            set(list),
            json!([{"name": "a", "image": "x:1"}, {"name": "b", "image": "x:2"}])
        );
    }
}
