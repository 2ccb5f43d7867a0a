//! Builds the root file system of a process: a folder with the files that its image and volume mounts would provide.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Component, Path, PathBuf};
use std::process::Command;

use crate::error::{Error, file};
use crate::process::{Kind, Process};
use crate::programs::Programs;

/// The path at which the program is mounted.
pub const PROGRAM: &str = "usr/local/bin/program";
/// The path of the configuration in the images.
const CONFIGURATION: &str = "etc/hyperledger/fabric";
/// The path of the peer configuration that has Docker disabled.
const WITHOUT_DOCKER: &str = "etc/hyperledger/cfg";
/// A `sed` script that removes the Docker endpoint from a peer's configuration. No environment variable can do that.
const SED: &str = r"/^vm:/,/^[a-z]/s#^\( *endpoint:\).*#\1#";

/// Creates the root file system in `root`. `hosts` is the content of `/etc/hosts`.
pub fn make(root: &Path, programs: &Programs, process: &Process, hosts: &str) -> Result<(), Error> {
    for folder in [
        "dev",
        "proc",
        "tmp",
        "usr/local/bin",
        "var/hyperledger/production",
    ] {
        let path = root.join(folder);
        fs::create_dir_all(&path).map_err(file("make", path))?;
    }
    // Create an empty file at the program's path. The program is bind-mounted there later, and the mount target must exist.
    write(&root.join(PROGRAM), b"")?;
    write(&root.join("etc/hosts"), hosts.as_bytes())?;
    // Disable DNS, so that the process can resolve only the names in /etc/hosts.
    write(&root.join("etc/nsswitch.conf"), b"hosts: files\n")?;
    if process.kind != Kind::Chaincode {
        copy(&programs.configuration(), &root.join(CONFIGURATION))?;
    }
    if process.kind == Kind::Peer {
        let builder = programs.builder();
        if builder.is_dir() {
            copy(&builder, &root.join("opt/hyperledger/ccaas_builder"))?;
        }
        without_docker(root)?;
    }
    for (path, bytes) in &process.files {
        write(&inside(root, path)?, bytes)?;
    }
    Ok(())
}

/// Maps an absolute container path to a path under `root`. Fails if the path is relative or contains `..`.
pub fn inside(root: &Path, path: &str) -> Result<PathBuf, Error> {
    let mut parts = Path::new(path).components();
    let plain = |part: Component<'_>| matches!(part, Component::Normal(_));
    if parts.next() != Some(Component::RootDir) || !parts.clone().all(plain) {
        return Err(Error::Path(path.to_owned()));
    }
    Ok(root.join(parts.as_path()))
}

/// Replaces `0.0.0.0` and `127.0.0.1` in the value of an environment variable with `address`.
pub fn localized(value: &str, address: Ipv4Addr) -> String {
    let own = address.to_string();
    value.replace("0.0.0.0", &own).replace("127.0.0.1", &own)
}

/// Writes a file, creating its parent folders if needed.
pub fn write(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(file("make", folder))?;
    }
    fs::write(path, bytes).map_err(file("write", path))
}

fn copy(from: &Path, to: &Path) -> Result<(), Error> {
    fs::create_dir_all(to).map_err(file("make", to))?;
    for entry in fs::read_dir(from).map_err(file("read", from))? {
        let entry = entry.map_err(file("read", from))?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy(&from, &to)?;
        } else {
            fs::copy(&from, &to).map_err(file("copy", from))?;
        }
    }
    Ok(())
}

/// Writes a `core.yaml` with Docker disabled, as a peer's init container does.
fn without_docker(root: &Path) -> Result<(), Error> {
    let from = root.join(CONFIGURATION).join("core.yaml");
    let made = Command::new("sed")
        .arg(SED)
        .arg(&from)
        .output()
        .map_err(|source| Error::Tool {
            tool: "sed",
            source,
        })?;
    if !made.status.success() {
        let output = String::from_utf8_lossy(&made.stderr).into_owned();
        return Err(Error::Configuration(output));
    }
    write(&root.join(WITHOUT_DOCKER).join("core.yaml"), &made.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_stay_in_the_root() {
        let root = Path::new("/r");
        assert_eq!(inside(root, "/a/b").unwrap(), Path::new("/r/a/b"));
        for path in ["a", "", "/a/../../b", "../a"] {
            assert!(inside(root, path).is_err(), "{path}");
        }
    }

    #[test]
    fn a_pod_listens_on_its_own_address() {
        let own = Ipv4Addr::new(127, 9, 0, 1);
        assert_eq!(localized("0.0.0.0:8443", own), "127.9.0.1:8443");
        assert_eq!(localized("127.0.0.1:9443", own), "127.9.0.1:9443");
        assert_eq!(localized("peer0.org1:7051", own), "peer0.org1:7051");
    }
}
