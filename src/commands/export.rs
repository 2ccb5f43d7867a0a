//! `kubectl chain export`: writes the file that another party needs to join the chain.

use anyhow::bail;
use chain_diagnostic::{Diagnose, Text, diagnostic, text, with_causes};
use clap::Args;
use clap::parser::ValueSource;

use super::Context;
use crate::ui::{Level, Message};
use chain_cluster::Connection;
use chain_cluster::addresses::Reach;
use chain_engine::export::{self, Settings};
use chain_engine::stored::ChainContext;
use chain_model::spec::host::invalid_host;
use chain_model::spec::names::invalid_label;
use chain_model::state::bundle::{Bundle, Party};
use chain_render::chain_update::party_update::MAX_NAME;
use chain_render::convert;
use chain_render::manifest::yaml;
use chain_runtime::contract::Subject;

/// A special file name. A stack returns a file with this name to pass a warning about the export. Its content is the warning's text.
const WARNING_FILE: &str = ".warning";

/// Export the data that another party needs to join a chain
///
/// The file contains this party's nodes with their public keys and addresses,
/// the genesis block and the shared rules. It contains no secrets. The other
/// party passes the file to the `join` command and sends you its own export.
///
/// The command remembers --party, --host and --reach for the next export.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Export for a party in another cluster that reaches node ports at this host
  kubectl chain export demo --party alpha --host 192.0.2.1 > alpha.yaml

  # Export for a party in another namespace of this cluster
  kubectl chain export demo --party alpha --reach cluster > alpha.yaml

  # Export the node list for a Besu or GoQuorum operator without this tool
  kubectl chain export demo -o static-nodes > static-nodes.json")]
pub struct Export {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Name of this party as other parties see it (default: the namespace)
    #[arg(long, value_name = "NAME")]
    pub party: Option<String>,
    /// Host for node ports (default: the address of a Kubernetes node)
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    /// Where the other parties connect from
    #[arg(long, value_parser = crate::cli::choice::reach(), default_value = "outside")]
    pub reach: Reach,
    /// Export in another tool's format instead of a bundle
    #[arg(short, long, value_name = "FORMAT")]
    pub output: Option<String>,
}

impl Export {
    /// Prints the export file.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = context
            .read_chain(&connection, self.chain.as_deref())
            .await?;
        let settings = self.settings(&chain, context);
        let party = &settings.party;
        if let Some(why) = invalid_label(party, MAX_NAME) {
            bail!(
                diagnostic!("invalid party name `{party}`: {why}").hint("set a name with --party")
            );
        }
        if let Some(host) = &settings.host
            && let Some(why) = invalid_host(host)
        {
            bail!(
                "--host `{}`: {why}",
                chain_model::spec::redact::hide_url_passwords(host)
            );
        }
        if let Some(host) = &self.host {
            check_host(host, Settings::of(&chain).host.as_deref(), context)?;
        }
        let export = export::Export::read(&chain, &settings).await?;
        if !export.unreachable.is_empty() {
            let hint = publish_hint(&chain, export.publish_hint.as_deref());
            bail!(
                diagnostic!(
                    "other parties cannot reach {}: no external address",
                    export.unreachable.join(", ")
                )
                .hint(hint)
                .hint("for a party in another namespace of this cluster, pass --reach cluster")
            );
        }
        for warning in &export.warnings {
            context.printer.warning(warning.diagnose());
        }
        if let Some(format) = &self.output {
            print_foreign_format(context, &chain, format, &export.party)?;
        } else {
            let bundle = Bundle::new(&chain.head.chain, party, export.party.clone());
            let tree = serde_json::to_value(&bundle)?;
            context.printer.data(yaml::value(&tree)?.as_bytes())?;
            if let Some(fingerprint) = &bundle.spec.fingerprint {
                context.printer.note(format!(
                    "chain fingerprint (the same for all parties): {fingerprint}"
                ));
            }
            print_digest(&bundle, context);
        }
        if let Err(error) = Box::pin(export.record(&chain)).await {
            let message = diagnostic!(
                "the output is valid, but the export was not recorded: {}",
                with_causes(error.as_ref())
            );
            let hint = "to keep these addresses and get warnings about changes, export again when you can change the chain";
            context
                .printer
                .message(&Message::new(Level::Warning, message).hint(hint));
        }
        Ok(true)
    }

    /// Returns the export settings. Starts from the settings of the last export, and overrides them with the flags. If the user passes
    /// `--host` or `--reach`, both stored values are replaced.
    fn settings(&self, chain: &ChainContext, context: &Context) -> Settings {
        let mut settings = Settings::of(chain);
        if let Some(party) = &self.party {
            settings.party.clone_from(party);
        }
        let flags = context
            .matches
            .subcommand()
            .filter(|(name, _)| *name == "export");
        let omits_reach = flags.is_some_and(|(_, flags)| {
            flags.value_source("reach") == Some(ValueSource::DefaultValue)
        });
        if self.host.is_some() || !omits_reach {
            let host = self
                .host
                .as_deref()
                .map(|host| host.trim_matches(['[', ']']));
            settings.host = host.map(str::to_owned);
            settings.same_cluster = self.reach == Reach::Cluster;
        }
        settings
    }
}

/// Returns a hint on how to expose the nodes' peer-to-peer ports outside the cluster. Some stacks need an option for this; `of_option` then
/// holds the stack's own hint.
fn publish_hint(chain: &ChainContext, of_option: Option<&str>) -> Vec<Text> {
    let stack = &chain.resolved.stack.plugin;
    if stack.is_template() {
        return vec![text!(
            "stack `{}` is made of templates, so `expose` publishes only its client ports, and no other party can join",
            stack.name()
        )];
    }
    let expose = of_option.unwrap_or(match chain.resolved.spec.expose.kind.as_deref() {
        Some("NodePort") => "check that the stack publishes its peer ports, and that you can list Kubernetes nodes",
        Some("LoadBalancer") => "wait until the load balancer has an address",
        _ => "expose the chain with --expose-type NodePort or LoadBalancer, and wait until the load balancer has an address",
    });
    vec![
        expose.into(),
        text!("for node ports, pass --host or set `host` for each node in chain.yaml"),
    ]
}

/// Rejects a host that other parties cannot connect to. Warns if the host is a loopback address, or if it differs from the host of the
/// previous export (`last`).
fn check_host(host: &str, last: Option<&str>, context: &Context) -> anyhow::Result<()> {
    let host = host.trim_matches(['[', ']']);
    let address = host.parse::<std::net::IpAddr>().ok();
    if address.is_some_and(|ip| ip.is_unspecified() || ip.is_multicast()) {
        bail!(
            diagnostic!("--host `{host}`: other parties cannot connect to this address")
                .hint("pass the external address of a Kubernetes node")
        );
    }
    if address.is_some_and(|ip| ip.is_loopback()) || host == "localhost" {
        context.printer.warning(format!(
            "--host `{host}` leads each node of another party to its own pod"
        ));
    }
    if let Some(last) = last.filter(|last| *last != host) {
        context.printer.note(format!(
            "later exports also use the host {host} instead of {last}"
        ));
    }
    Ok(())
}

/// Prints the digest, which covers the whole bundle. Files of other tools have no digest.
pub(super) fn print_digest(bundle: &Bundle, context: &Context) {
    if !bundle.digest.is_empty() {
        context.printer.note(format!(
            "bundle digest (compare it with the other party): {}",
            bundle.digest
        ));
    }
}

/// Prints the chain in another tool's format. The stack plugin does the conversion.
fn print_foreign_format(
    context: &Context,
    chain: &ChainContext,
    format: &str,
    party: &Party,
) -> anyhow::Result<()> {
    let mut subjects: Vec<Subject> = chain.topology.subjects.clone();
    subjects
        .retain(|subject| !subject.foreign && chain_runtime::addon::addon_of(subject).is_none());
    for subject in &mut subjects {
        let known = party
            .subjects
            .iter()
            .find(|exported| exported.id == subject.id);
        for endpoint in &mut subject.endpoints {
            let address = known
                .into_iter()
                .flat_map(|exported| &exported.endpoints)
                .find(|exported| exported.port == endpoint.port);
            endpoint.outside = address.map(|exported| exported.address.clone());
        }
    }
    let runtime = context.engine.runtime()?;
    let facts = &chain.public.facts;
    for file in convert::write(format, &chain.resolved, subjects, facts, &runtime)? {
        if file.name == WARNING_FILE {
            context
                .printer
                .warning(String::from_utf8_lossy(&file.bytes));
        } else {
            context.printer.data(&file.bytes)?;
        }
    }
    Ok(())
}
