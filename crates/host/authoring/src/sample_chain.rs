//! A small in-memory chain for plugin authors. It uses a fixed time and fixed entropy, so the plugin's output is reproducible. Nothing
//! is stored.

use crate::check::CheckedPlugin;
use crate::check::rehearsal::{
    CREATED_MS, NAMESPACE, all_permissions, fill_in_plugin, run_inputs, small_chain,
};
use chain_diagnostic::Diagnose;
use chain_model::spec::LoadedSpec;
use chain_model::state::memory::MemoryStore;
use chain_render::chain_update::{ChainUpdateError, RunSettings, Verb, prepare};
use chain_render::expand::expand;
use chain_render::run::{CallOrder, Known, Outcome, PipelineError, run};
use chain_render::{Inputs, ResolveError, Resolved, resolve};
use chain_runtime::{Catalog, PluginError, Runtime, SharedPlugin};

/// The default entropy seed of a sample chain.
pub const SEED: u8 = 7;

/// A sample chain and the output of its plugins.
#[derive(Debug)]
pub struct SampleChain {
    /// The chain's resolved spec.
    pub resolved: Resolved,
    /// The generated items and the rendered output.
    pub outcome: Outcome,
}

/// An error while rendering a sample chain.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum SampleChainError {
    /// The spec is invalid.
    #[error(transparent)]
    Resolve(#[from] ResolveError),
    /// The stack plugin failed.
    #[error(transparent)]
    Plugin(#[from] PluginError),
    /// A role plugin failed.
    #[error(transparent)]
    Pipeline(#[from] PipelineError),
    /// The plugins' output could not be merged into valid, permitted Kubernetes objects.
    #[error(transparent)]
    Objects(#[from] ChainUpdateError),
}

impl SampleChain {
    /// Generates a chain file that uses `plugin`, the given release, and default settings.
    pub fn file(plugin: &SharedPlugin, catalog: &Catalog, release: Option<&str>) -> LoadedSpec {
        small_chain(&in_sight(plugin, catalog), release)
    }

    /// Makes the chain file (`loaded`) use `plugin`, unless the file already selects a plugin for the same role.
    pub fn fill_in(plugin: &SharedPlugin, catalog: &Catalog, loaded: &mut LoadedSpec) {
        fill_in_plugin(&in_sight(plugin, catalog), &mut loaded.file.spec);
    }

    /// Runs all plugins of the chain that a file describes. Fails if the file is invalid or a plugin fails.
    pub fn make(
        mut loaded: LoadedSpec,
        catalog: &Catalog,
        seed: u8,
        runtime: &Runtime,
    ) -> Result<Self, SampleChainError> {
        chain_render::profile::fill(&mut loaded, &mut catalog.clone(), None)?;
        let inputs = Inputs {
            loaded,
            namespace: NAMESPACE.to_owned(),
        };
        let resolved = resolve(inputs, &mut catalog.clone())?;
        let subjects = expand(&resolved, None, Vec::new(), CREATED_MS, runtime)?;
        let run_inputs = run_inputs(&resolved, seed, CREATED_MS, 1, CallOrder::BySubject);
        let known = Known::default();
        let outcome = run(&resolved, subjects, &known, &run_inputs, runtime)?;
        Ok(Self { resolved, outcome })
    }

    /// Merges the plugins' output into Kubernetes objects, and checks that the objects use only permitted kinds and fields. Fails if
    /// `create` would refuse the chain.
    pub async fn check_objects(&self, runtime: &Runtime) -> Result<(), SampleChainError> {
        let resolved = &self.resolved;
        let run_inputs = run_inputs(resolved, SEED, CREATED_MS, 1, CallOrder::BySubject);
        let settings = RunSettings {
            runtime,
            run_inputs: &run_inputs,
            granted: &all_permissions(resolved),
            fresh_uid: "00000000-0000-4000-8000-000000000000".to_owned(),
            by: NAMESPACE.to_owned(),
            keep_files: false,
            party: None,
            clusters: &resolved.clusters(),
            placeholder_addresses: true,
            old_defaults: chain_render::chain_update::OldDefaults::Ignore,
        };
        let store = MemoryStore::new(&resolved.chain);
        prepare(&store, resolved, Verb::Create, &settings).await?;
        Ok(())
    }
}

/// Wraps a plugin and its catalog, in order to reuse the code of `plugin check`.
fn in_sight<'a>(plugin: &'a SharedPlugin, catalog: &'a Catalog) -> CheckedPlugin<'a> {
    CheckedPlugin {
        plugin,
        catalog,
        against: None,
        chain: None,
    }
}
