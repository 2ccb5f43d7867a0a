//! Creates backups. A backup is a tar archive that is encrypted with age. The programs `age` and `tar` can extract it.
//!
//! ```text
//! backup.json                     the description of the backup and its volumes
//! head.json  revisions/3.json  public/DIGEST.json
//! vaults/NAME.json                the key Secrets, ready for `kubectl create -f`
//! replicas.json                   the nodes that are restored from the copy of another node
//! volumes/NAMESPACE/CLAIM/00000001.tar.gz ...   together one archive of the volume
//! ```

pub mod archive;
pub mod contents;
mod create;
mod error;
pub(crate) mod gaps;
pub(crate) mod meter;
pub(crate) mod parallel;
pub(crate) mod part;
pub mod places;
pub mod records;
pub(crate) mod replicas;
mod s3;
pub(crate) mod shared_folder;
pub(crate) mod storage;
pub mod target_file;
pub mod volumes;

pub use self::create::create;
pub use archive::{ArchiveReader, ArchiveWriter};
pub use contents::{Contents, SavedVolume};
pub use create::{Copies, Outcome, Request, VolumeMethod, check};
pub use error::BackupError;

pub use gaps::{Gaps, UnsavedVolume};
pub use meter::size;
pub use records::Records;
pub use storage::s3_url;
pub use target_file::TargetFile;
