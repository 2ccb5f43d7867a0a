//! What the plugins of generation 6.7 share.
//!
//! Its services read one file, `config.toml`, each its own sections. Every plugin tells its sections as facts, and the stack
//! renders the file. Secrets, and what all nodes of a chain have in common, are in no file of a node: a service that needs them
//! has them put in when its container starts (`config.sh`). So a key is in its vault alone, no command has to read one to
//! render a node again, and another peer restarts nobody.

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

/// The latest tag that all services of the generation have.
pub const TAG: &str = "v6.7.3";

/// Where the services' CI puts their images, and where the quick start of CITA-Cloud takes them from since that tag.
pub const REPOSITORY: &str = "registry.devops.rivtower.com/cita-cloud";

/// Seconds without a block after which a controller calls itself unhealthy, unless it is told another number.
pub const HEALTHY_SECONDS: u32 = 300;

/// The roles whose sections are in `config.toml`, in the order in which `cloud-config` writes them.
pub const CONFIGURED_ROLES: [&str; 5] =
    ["network", "consensus", "executor", "storage", "controller"];

/// Files of a node's account, by the names that `cloud-config` gives them.
pub mod file {
    /// 64 hex digits, secret; kept by the role `crypto`.
    pub const PRIVATE_KEY: &str = "private_key";
    /// 40 hex digits; kept by the role `crypto`.
    pub const NODE_ADDRESS: &str = "node_address";
    /// By which the node votes; given by the role `consensus`.
    pub const VALIDATOR_ADDRESS: &str = "validator_address";
    /// The sections of all services; rendered by the stack.
    pub const CONFIG: &str = "config.toml";
}
