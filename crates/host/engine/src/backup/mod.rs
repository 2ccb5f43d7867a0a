//! The backup file: a tar archive that is encrypted with age. The programs `age` and `tar` can extract it.
//!
//! ```text
//! backup.json                     what it is of, and which volumes follow
//! head.json  revisions/3.json  public/DIGEST.json
//! vaults/NAME.json                the Secrets as `kubectl create -f` takes them
//! volumes/NAMESPACE/CLAIM/0000001.tar.gz ...   together one archive of the volume
//! ```

pub mod age;
pub mod archive;
pub mod contents;
pub mod places;
pub mod records;
pub mod target_file;

pub use self::age::{AgeError, Lock, Unlock};
pub use archive::{ArchiveReader, ArchiveWriter, VolumeWriter};
pub use contents::{Contents, Origin, SavedVolume};
pub use records::Records;
pub use target_file::TargetFile;
