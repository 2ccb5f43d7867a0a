//! Checks the documented list of source files that access files, processes, environment variables or the network. The list must match the
//! code exactly.

use std::path::{Path, PathBuf};

use super::ROOT;

const PAGE: &str = "docs/contributing/workstation-access.md";
const ACCESS: &str = "fs:: File::open File::create OpenOptions own_folder:: write_files( tempfile:: process::Command process::{Command \
    process::{Child env::var env::set_var TcpStream TcpListener UdpSocket UnixStream lookup_host to_socket_addrs reqwest:: \
    object_store HttpConnector PluginV1";

fn sources(path: &Path) -> Vec<PathBuf> {
    let name = path.file_stem().unwrap().to_str().unwrap();
    if name.ends_with("tests")
        || ["fake_server", "examples"].contains(&name)
        || path.ends_with("runtime/build")
    {
        return Vec::new();
    }
    match path.read_dir() {
        Ok(entries) => entries
            .flat_map(|entry| sources(&entry.unwrap().path()))
            .collect(),
        Err(_) => {
            Vec::from_iter((path.extension() == Some("rs".as_ref())).then(|| path.to_owned()))
        }
    }
}

fn has_access(path: &Path) -> bool {
    let text = std::fs::read_to_string(path).unwrap();
    let code = text.split("\nmod tests {").next().unwrap();
    ACCESS.split(' ').any(|word| code.contains(word))
}

#[test]
fn every_access_to_the_workstation_is_in_the_inventory() {
    let (root, host) = (Path::new(ROOT), Path::new(ROOT).join("crates/host"));
    let page = std::fs::read_to_string(root.join(PAGE)).unwrap();
    let cells = page.lines().filter_map(|row| row.rsplit('|').nth(1));
    let listed: Vec<PathBuf> = cells
        .flat_map(|cell| cell.split('`').skip(1).step_by(2))
        .map(|path| {
            if path.starts_with("src/") {
                root.join(path)
            } else {
                host.join(path)
            }
        })
        .collect();
    let mut files = [sources(&root.join("src")), sources(&host)].concat();
    files.retain(|file| has_access(file));
    for entry in &listed {
        assert!(
            files.iter().any(|file| file.starts_with(entry)),
            "remove {} from {PAGE}",
            entry.display()
        );
    }
    files.retain(|file| !listed.iter().any(|entry| file.starts_with(entry)));
    assert!(
        files.is_empty(),
        "check these files against foreign data, and add them to {PAGE}: {files:#?}"
    );
}
