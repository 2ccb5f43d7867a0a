//! A chain in a local folder: `--output-dir`, its GitOps layout, and the state that the folder holds.

pub mod directory;
pub mod gitops;
pub mod output_dir;
pub mod output_folder;
