//! Connects a terminal to a command in a container. This implements interactive `exec` requests of the plugin contract.

use futures::future::LocalBoxFuture;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{AttachParams, AttachedProcess};

use crate::exec::{ExecError, ExecRequest, exit_code, refused};

/// Selects whether a remote command gets standard input and a TTY. Its output is always attached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Streams {
    /// Whether standard input is passed to the command.
    pub stdin: bool,
    /// Whether the command gets a TTY. If so, its stderr is merged into stdout.
    pub tty: bool,
}

/// The user's end of an interactive command.
pub trait Terminal {
    /// Returns whether the remote command gets standard input and a TTY.
    fn streams(&self) -> Streams;

    /// Passes input and output between the user and the command, until the output ends.
    fn relay<'a>(
        &'a self,
        process: &'a mut AttachedProcess,
    ) -> LocalBoxFuture<'a, std::io::Result<()>>;
}

/// Runs an interactive command in a container, and returns its exit code. Ignores `request.stdin` and `request.timeout`, because the user
/// types the input and decides when to stop.
pub async fn attach(
    client: &kube::Client,
    request: &ExecRequest,
    terminal: &dyn Terminal,
) -> Result<i32, ExecError> {
    let Streams { stdin, tty } = terminal.streams();
    let program = request.command.first().cloned().unwrap_or_default();
    let at = format!("{}/{}", request.pod, request.container);
    let pods: Api<Pod> = Api::namespaced(client.clone(), &request.namespace);
    let parameters = AttachParams::default()
        .container(&request.container)
        .stdin(stdin)
        .stdout(true)
        .stderr(!tty)
        .tty(tty);
    let mut process = pods
        .exec(
            &request.pod,
            request.command.iter().map(String::as_str),
            &parameters,
        )
        .await
        .map_err(|source| refused(&program, &at, source))?;
    let broken = |source| ExecError::Broken {
        program: program.clone(),
        at: at.clone(),
        source,
    };
    let status = process.take_status();
    let relayed = terminal.relay(&mut process).await;
    relayed.map_err(|error| broken(Some(error)))?;
    let status = match status {
        Some(status) => status.await,
        None => None,
    };
    let status = status.ok_or_else(|| broken(None))?;
    exit_code(&status).map_err(|message| ExecError::NotStarted {
        program: program.clone(),
        at: at.clone(),
        message,
    })
}
