//! Code shared by the plugins for release 6.7.
//!
//! All services of a node read one `config.toml`. Each plugin publishes its sections of that file, and the stack plugin combines them.
//!
//! The combined file contains neither secrets nor chain-wide data. The script `config.sh` inserts those values when a container starts.
//! This has three benefits: private keys exist only in their Secret, rendering a node never reads a key, and adding a peer restarts no
//! node.

pub mod config_toml;
pub mod container;
pub mod crypto;
pub mod facts;
pub mod generations;
pub mod own_key;
pub mod voters;

pub use container::ServiceContainer;
pub use generations::Generations;

/// The release of the stack.
pub const RELEASE: &str = "6.7";

/// The latest image tag that exists for all 6.7 services.
pub const TAG: &str = "v6.7.3";

/// The registry to which CITA-Cloud's CI pushes the service images. CITA-Cloud's quick start has used it since version [`TAG`].
pub const REPOSITORY: &str = "registry.devops.rivtower.com/cita-cloud";

/// The default number of seconds without a block after which a controller reports itself unhealthy.
pub const HEALTHY_SECONDS: u32 = 300;

/// The roles whose sections are in `config.toml`, in the order in which `cloud-config` writes them.
pub const CONFIGURED_ROLES: [&str; 5] =
    ["network", "consensus", "executor", "storage", "controller"];

/// The names of a node's account and configuration files, as in `cloud-config`.
pub mod file {
    /// The secret key, as 64 hex digits. The `crypto` role stores it.
    pub const PRIVATE_KEY: &str = "private_key";
    /// The node's address, as 40 hex digits. The `crypto` role stores it.
    pub const NODE_ADDRESS: &str = "node_address";
    /// The address with which the node votes. The `consensus` role provides it.
    pub const VALIDATOR_ADDRESS: &str = "validator_address";
    /// The configuration of all services. The stack renders it.
    pub const CONFIG: &str = "config.toml";
}
