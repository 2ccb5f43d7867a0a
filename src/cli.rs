//! Argument types and value parsers that the commands share. The top-level parser is in [`crate::app`].

pub(crate) mod accept_plugin;
pub mod arguments;
pub mod change;
pub mod choice;
pub mod connect;
pub(crate) mod consent;
pub mod files;
pub(crate) mod force_unlock;
pub mod format;
pub(crate) mod input_file;
pub mod number;
pub mod output_file;
pub mod passphrase;
pub mod plugin_files;
pub(crate) mod positionals;
pub mod selector;
pub mod signal;
pub mod spec_flags;
pub mod unlock;

pub(crate) use self::positionals::CHAIN_FLAG;
