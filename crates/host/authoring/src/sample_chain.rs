//! A small chain in memory, for authors of plugins: always with the same time and the same entropy, so that a plugin gives the same
//! each time. Nothing is stored.

use crate::check::CheckedPlugin;
use crate::check::rehearsal::{
    CREATED_MS, NAMESPACE, all_permissions, fill_in_plugin, run_inputs, small_chain,
};
use chain_model::spec::LoadedSpec;
use chain_model::state::memory::MemoryStore;
use chain_render::chain_update::{ChainUpdateError, RunSettings, Verb, prepare};
use chain_render::expand::expand;
use chain_render::run::{CallOrder, Known, Outcome, PipelineError, run};
use chain_render::{Inputs, ResolveError, Resolved, resolve};
use chain_runtime::{Catalog, PluginError, Runtime, SharedPlugin};

/// The entropy of a sample chain, unless the author wants another.
pub const SEED: u8 = 7;

/// A chain, and what its plugins gave.
#[derive(Debug)]
pub struct SampleChain {
    /// The chain's spec.
    pub resolved: Resolved,
    /// What was made and rendered.
    pub outcome: Outcome,
}

/// Why a sample chain cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum SampleChainError {
    /// Its spec.
    #[error(transparent)]
    Resolve(#[from] ResolveError),
    /// The plugin of its stack.
    #[error(transparent)]
    Plugin(#[from] PluginError),
    /// A plugin of a role.
    #[error(transparent)]
    Pipeline(#[from] PipelineError),
    /// What was rendered makes no objects that a host accepts.
    #[error(transparent)]
    Objects(#[from] ChainUpdateError),
}

impl SampleChain {
    /// The file of a chain of a release with everything at its default, and with a plugin in its role.
    pub fn file(plugin: &SharedPlugin, catalog: &Catalog, release: Option<&str>) -> LoadedSpec {
        small_chain(&in_sight(plugin, catalog), release)
    }

    /// Puts a plugin into its role where the file names none.
    pub fn fill_in(plugin: &SharedPlugin, catalog: &Catalog, loaded: &mut LoadedSpec) {
        fill_in_plugin(&in_sight(plugin, catalog), &mut loaded.file.spec);
    }

    /// Calls all plugins of the chain that a file describes.
    ///
    /// # Errors
    /// The file is not accepted, or a plugin fails.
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

    /// Merges what the plugins rendered into objects, and holds them against the allow-list, as `create` does.
    ///
    /// # Errors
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
        };
        let store = MemoryStore::new(&resolved.chain);
        prepare(&store, resolved, Verb::Create, &settings).await?;
        Ok(())
    }
}

/// A plugin among those of a catalog, for what `plugin check` has to do with it, too.
fn in_sight<'a>(plugin: &'a SharedPlugin, catalog: &'a Catalog) -> CheckedPlugin<'a> {
    CheckedPlugin {
        plugin,
        catalog,
        against: None,
        chain: None,
    }
}
