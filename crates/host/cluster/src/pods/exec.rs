//! Runs a command in a container and collects its output. Plugins request this through the `exec` action of the plugin contract.

use std::time::Duration;

use chain_diagnostic::Diagnose;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::Api;
use kube::api::AttachParams;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};

use crate::error::ClientError;

/// The maximum output that is collected per stream, in bytes.
pub(crate) const LARGEST_OUTPUT: usize = 16 * 1024 * 1024;

/// A command to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecRequest {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub pod: String,
    /// The container's name.
    pub container: String,
    /// The program and its arguments. No shell is involved.
    pub command: Vec<String>,
    /// The data for standard input, which is closed afterward. If empty, the command reads EOF immediately.
    pub stdin: Vec<u8>,
    /// The time limit for the whole command.
    pub timeout: Duration,
}

/// The output of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecOutput {
    /// The exit code.
    pub code: i32,
    /// The captured stdout.
    pub stdout: Vec<u8>,
    /// The captured stderr.
    pub stderr: Vec<u8>,
}

/// An error that prevented a command from running to completion.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum ExecError {
    /// The API server refused the request, or the pod or container does not exist.
    #[error("cannot run {program:?} in {at}: {reason}")]
    Refused {
        program: String,
        /// The container, as `pod/container`.
        at: String,
        /// The server's message, or why the request failed.
        reason: ClientError,
    },
    /// The container runtime could not start the command, for example because the program does not exist.
    #[error("cannot run {program:?} in {at}: {message}")]
    NotStarted {
        program: String,
        /// The container, as `pod/container`.
        at: String,
        /// The container runtime's message.
        message: String,
    },
    /// The command timed out. It may still be running.
    #[error("{program:?} in {at} timed out after {} s", after.as_secs_f32())]
    Timeout {
        program: String,
        /// The container, as `pod/container`.
        at: String,
        after: Duration,
    },
    /// The command's output exceeds [`LARGEST_OUTPUT`].
    #[error("{program:?} in {at} wrote more than {LARGEST_OUTPUT} bytes to {stream}")]
    Truncated {
        program: String,
        /// The container, as `pod/container`.
        at: String,
        /// Either `stdout` or `stderr`.
        stream: &'static str,
    },
    /// The connection broke before the exit code was known.
    #[error("lost the connection to {program:?} in {at}; it may still be running")]
    Broken {
        program: String,
        /// The container, as `pod/container`.
        at: String,
        #[source]
        source: Option<std::io::Error>,
    },
}

impl ExecError {
    /// Returns whether the connection or the server has failed, so that another attempt may succeed.
    pub(crate) fn is_transient(&self) -> bool {
        match self {
            Self::Refused { reason, .. } => {
                matches!(reason.status_code(), None | Some(429 | 500..))
            }
            _ => matches!(self, Self::Broken { .. }),
        }
    }

    /// Returns the plugin contract's `failure.kind` for this error.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Refused { reason, .. } => kind_of(reason),
            Self::NotStarted { .. } => "refused",
            Self::Timeout { .. } => "timeout",
            Self::Truncated { .. } => "truncated",
            Self::Broken { .. } => "broken",
        }
    }
}

/// Returns the plugin contract's `failure.kind` for a failed API request.
pub(crate) fn kind_of(error: &ClientError) -> &'static str {
    match error.status_code() {
        Some(401 | 403) => "forbidden",
        Some(404) => "not-found",
        Some(_) => "refused",
        None => "broken",
    }
}

/// Runs a command to completion. A nonzero exit code is returned in the output and is not an error.
pub async fn exec(client: &kube::Client, request: &ExecRequest) -> Result<ExecOutput, ExecError> {
    let program = request.command.first().cloned().unwrap_or_default();
    let at = format!("{}/{}", request.pod, request.container);
    match tokio::time::timeout(request.timeout, run(client, request, &program, &at)).await {
        Ok(result) => result,
        Err(_) => Err(ExecError::Timeout {
            program,
            at,
            after: request.timeout,
        }),
    }
}

async fn run(
    client: &kube::Client,
    request: &ExecRequest,
    program: &str,
    at: &str,
) -> Result<ExecOutput, ExecError> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), &request.namespace);
    let stdin = !request.stdin.is_empty();
    let parameters = AttachParams::default()
        .container(&request.container)
        .stdin(stdin)
        .stdout(true)
        .stderr(true)
        .max_stdin_buf_size(64 * 1024)
        .max_stdout_buf_size(64 * 1024)
        .max_stderr_buf_size(64 * 1024);
    let mut process = pods
        .exec(
            &request.pod,
            request.command.iter().map(String::as_str),
            &parameters,
        )
        .await
        .map_err(|source| refused(program, at, source))?;
    let (input, stdout, stderr) = (process.stdin(), process.stdout(), process.stderr());
    let status = process.take_status();
    let feed = async {
        if let Some(mut input) = input {
            // A command may exit without reading all of its input, so ignore write errors.
            let _ = input.write_all(&request.stdin).await;
            let _ = input.shutdown().await;
        }
        Ok(())
    };
    let truncated = |stream| ExecError::Truncated {
        program: program.to_owned(),
        at: at.to_owned(),
        stream,
    };
    let broken = |source| ExecError::Broken {
        program: program.to_owned(),
        at: at.to_owned(),
        source,
    };
    let read = async |stream: Option<_>, name| match collect(stream).await {
        Ok(Some(bytes)) => Ok(bytes),
        Ok(None) => Err(truncated(name)),
        Err(error) => Err(broken(Some(error))),
    };
    let ((), stdout, stderr) =
        tokio::try_join!(feed, read(stdout, "stdout"), read(stderr, "stderr"))?;
    let status = match status {
        Some(status) => status.await,
        None => None,
    };
    let status = status.ok_or_else(|| broken(None))?;
    let code = exit_code(&status).map_err(|message| ExecError::NotStarted {
        program: program.to_owned(),
        at: at.to_owned(),
        message,
    })?;
    Ok(ExecOutput {
        code,
        stdout,
        stderr,
    })
}

/// Returns the error for an exec request that the API server refused.
pub(crate) fn refused(program: &str, at: &str, source: kube::Error) -> ExecError {
    ExecError::Refused {
        program: program.to_owned(),
        at: at.to_owned(),
        reason: source.into(),
    }
}

/// Reads a stream to its end. Returns `None` if the output exceeds [`LARGEST_OUTPUT`].
async fn collect(stream: Option<impl AsyncRead + Unpin>) -> std::io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    if let Some(stream) = stream {
        stream
            .take(LARGEST_OUTPUT as u64 + 1)
            .read_to_end(&mut bytes)
            .await?;
    }
    Ok((bytes.len() <= LARGEST_OUTPUT).then_some(bytes))
}

/// Extracts the exit code from the final status of an exec. Fails with the reason if the command did not start.
pub(crate) fn exit_code(status: &Status) -> Result<i32, String> {
    if status.status.as_deref() == Some("Success") {
        return Ok(0);
    }
    let causes = status
        .details
        .as_ref()
        .and_then(|details| details.causes.as_ref());
    let code = causes
        .into_iter()
        .flatten()
        .find(|cause| cause.reason.as_deref() == Some("ExitCode"));
    let code = code
        .and_then(|cause| cause.message.as_deref())
        .and_then(|code| code.parse().ok());
    code.ok_or_else(|| {
        status
            .message
            .clone()
            .unwrap_or_else(|| "no reason given".to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn code(status: serde_json::Value) -> Result<i32, String> {
        exit_code(&serde_json::from_value(status).unwrap())
    }

    #[test]
    fn the_exit_code_is_in_the_status() {
        assert_eq!(code(json!({"status": "Success"})), Ok(0));
        let failed = json!({"status": "Failure", "reason": "NonZeroExitCode", "message": "command terminated",
            "details": {"causes": [{"reason": "ExitCode", "message": "7"}]}});
        assert_eq!(code(failed), Ok(7));
        let missing = json!({"status": "Failure", "message": "exec: \"x\": not found"});
        assert_eq!(code(missing), Err("exec: \"x\": not found".to_owned()));
    }

    #[tokio::test]
    async fn output_is_bounded() {
        let exact = vec![0_u8; LARGEST_OUTPUT];
        assert_eq!(
            collect(Some(&exact[..])).await.unwrap().map(|b| b.len()),
            Some(LARGEST_OUTPUT)
        );
        let more = vec![0_u8; LARGEST_OUTPUT + 1];
        assert_eq!(collect(Some(&more[..])).await.unwrap(), None);
    }
}
