//! `kubectl chain images`: the container images that a chain needs.

use std::collections::BTreeSet;
use std::path::PathBuf;

use chain_cluster::Connection;
use chain_commands::{images, local};
use chain_engine::change::{Options, Request};
use chain_render::Resolved;
use chain_render::chain_update::{Prepared, Verb};
use clap::Args;

use super::Context;
use super::change::{self, Input};
use crate::cli::change::{DryRun, Settings};
use crate::cli::spec_flags::{Overlay, SpecFlags};

/// List the container images that a chain needs
///
/// The command prints one image per line. The list includes init containers,
/// add-ons, scheduled jobs and the pods that copy volumes. With -f, the command
/// does not contact a cluster.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List the images of an existing chain
  kubectl chain images test-chain

  # List the images to copy into the mirror that a file names
  kubectl chain images -f chain.yaml --no-prefix")]
pub struct Images {
    /// Name of the chain (default: the only chain in the namespace)
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// A chain.yaml or any other input of `create -f`; may be repeated
    #[arg(short, long, value_name = "FILE")]
    pub filename: Vec<PathBuf>,
    /// Print the original names, without the chain's `images.prefix`
    #[arg(long)]
    pub no_prefix: bool,
    /// Grant a plugin a permission for this run; may be repeated
    #[arg(long, value_name = "PLUGIN=PERMISSION")]
    pub grant: Vec<String>,
}

impl Images {
    /// Prints the images.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let mut options = Options {
            dry_run: true,
            grants: self.grant.clone(),
            ..Options::default()
        };
        if self.filename.is_empty() {
            let connection = Connection::open(&context.engine.connect).await?;
            let chain = context
                .read_chain(&connection, self.name.as_deref())
                .await?;
            let (engine, progress) = (&context.engine, &context.progress);
            let request = Request::new(chain.file().await?, options);
            let plan = engine.plan_unchecked(request, progress).await?;
            return self.print(plan.resolved(), plan.prepared(), context);
        }
        options.verb = Verb::Create;
        let input = Input {
            name: self.name.clone(),
            files: self.filename.clone(),
            flags: Overlay::new(SpecFlags::default(), &context.matches),
        };
        let settings = Settings::new(options, DryRun::Client);
        let (request, _) = Box::pin(change::resolve(input, &settings, context)).await?;
        let prepared = local::render_without_addresses(&request).await?;
        self.print(&request.resolved, &prepared, context)
    }

    fn print(
        &self,
        resolved: &Resolved,
        prepared: &Prepared,
        context: &Context,
    ) -> anyhow::Result<bool> {
        let prefix = resolved.spec.images.prefix.as_deref();
        let prefix = prefix.filter(|_| self.no_prefix).unwrap_or_default();
        let images = images::list(&resolved.spec, prepared);
        let names = images
            .iter()
            .map(|image| image.strip_prefix(prefix).unwrap_or(image));
        for name in names.collect::<BTreeSet<_>>() {
            context.printer.line(name)?;
        }
        Ok(true)
    }
}
