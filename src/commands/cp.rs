//! `kubectl chain cp`: copies files to and from a node, like `kubectl cp`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::bail;
use chain_diagnostic::{diagnostic, text};
use clap::Args;

use super::Context;
use crate::commands::node_pod;
use chain_cluster::copy::{download, upload};
use chain_cluster::exec::{ExecRequest, exec};

/// Copy files to or from a node
///
/// Works like kubectl cp, but takes a node name instead of a pod name. The
/// container must have tar. The command skips links and never writes outside
/// the destination directory.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Download the configuration of node0's network service
  kubectl chain cp node0:/data/network.toml network.toml -c network

  # Upload a directory to the main container of node0
  kubectl chain cp ./scripts node0:/tmp/scripts")]
pub struct Cp {
    /// Source: a local path or NODE:PATH
    #[arg(value_name = "SOURCE")]
    pub source: String,
    /// Destination: a local path or NODE:PATH
    #[arg(value_name = "DESTINATION")]
    pub destination: String,
    /// Container to copy from or to (default: the main container)
    #[arg(short, long, value_name = "NAME")]
    pub container: Option<String>,
    /// Name of the chain, if several chains have a node with this name
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Fail when no data is transferred for this long, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
}

/// The source or the destination of a copy.
#[derive(Debug, PartialEq, Eq)]
enum Side<'a> {
    Local(&'a Path),
    Node { node: &'a str, path: &'a str },
}

/// Parses `NODE:PATH` or a local path. A path is local if it starts with a dot or has a slash before the colon. On Windows, a path such
/// as `C:\data` is local too.
fn side(text: &str) -> Side<'_> {
    match text.split_once(':') {
        _ if Path::new(text).is_absolute() => Side::Local(Path::new(text)),
        Some((node, path)) if !node.is_empty() && !node.contains('/') && !node.starts_with('.') => {
            Side::Node { node, path }
        }
        _ => Side::Local(Path::new(text)),
    }
}

impl Cp {
    /// Copies the files.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let (from, to) = (side(&self.source), side(&self.destination));
        let (node, path) = match (&from, &to) {
            (Side::Node { node, path }, Side::Local(_))
            | (Side::Local(_), Side::Node { node, path }) => (*node, *path),
            (Side::Local(_), Side::Local(_)) => {
                bail!(
                    diagnostic!("the source or the destination must be on a node")
                        .hint("write it as NODE:PATH")
                )
            }
            _ => bail!("the source or the destination must be a local path"),
        };
        if path.is_empty() {
            bail!(diagnostic!("missing path on {node}").hint(text!("write it as {node}:PATH")));
        }
        let words = [node.to_owned()];
        let found = node_pod::find(context, self.chain.as_deref(), &words).await?;
        let request = ExecRequest {
            namespace: found.pod.namespace.clone(),
            pod: found.pod.pod.clone(),
            container: found.container(self.container.as_deref())?,
            command: Vec::new(),
            stdin: Vec::new(),
            timeout: self.timeout,
        };
        let client = &found.connection.client;
        if let Side::Local(local) = &to {
            let skipped = download(client, &request, path, local).await?;
            for entry in skipped {
                let warning = format!("skipped {entry}: it is a link or is outside {path}");
                context.printer.warning(&warning);
            }
            return Ok(true);
        }
        let local = PathBuf::from(&self.source);
        if !local.exists() {
            bail!("local path {} does not exist", local.display());
        }
        let path = destination(client, &request, path, &local).await?;
        upload(client, &request, &local, &path).await?;
        Ok(true)
    }
}

/// Returns the destination path on the node. If `path` is an existing folder, appends the local file name.
async fn destination(
    client: &kube::Client,
    request: &ExecRequest,
    path: &str,
    local: &Path,
) -> anyhow::Result<String> {
    let path = match path.trim_end_matches('/') {
        "" => "/",
        path => path,
    };
    let command = ["test", "-d", path].map(ToOwned::to_owned).to_vec();
    let asked = ExecRequest {
        command,
        ..request.clone()
    };
    // If the container has no `test` program, use the path unchanged.
    let is_folder = exec(client, &asked)
        .await
        .is_ok_and(|output| output.code == 0);
    // Canonicalize, so that `.` also yields a file name.
    let whole = local.canonicalize()?;
    let name = whole
        .file_name()
        .map(|name| name.to_string_lossy().into_owned());
    Ok(match name {
        Some(name) if is_folder => format!("{}/{name}", path.trim_end_matches('/')),
        _ => path.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_stands_before_a_colon() {
        let node = |node, path| Side::Node { node, path };
        assert_eq!(side("node0:/data/x"), node("node0", "/data/x"));
        assert_eq!(side("peer0.org1:x:y"), node("peer0.org1", "x:y"));
        for local in ["x", "./a:b", "/a:b", ":b", "../a:b"] {
            assert_eq!(side(local), Side::Local(Path::new(local)), "{local}");
        }
    }
}
