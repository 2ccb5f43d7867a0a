//! Operations on a node's console: evaluating one expression, or attaching the user's terminal.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::{Act, Diagnostics, Exec, Report, Request, Topology};
use quorum_formats::console;
use quorum_service::Nodes;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::operation::{report, step};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::options::CONTAINER;

/// The timeout for evaluating an expression, in milliseconds.
const SCRIPT_TIMEOUT_MS: u32 = 120_000;

#[derive(Deserialize)]
struct Args {
    /// The expression to evaluate. Without it, the operation opens the console.
    script: Option<String>,
}

/// Starts `exec-js` or `console`.
pub fn start(topology: Topology, request: Request) -> Result<AsyncOperation, Diagnostics> {
    let args: Args = serde_json::from_str(&request.args).map_err(fault_at("args", "/script"))?;
    Nodes::new(topology).subject(&request.subject)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| {
        run(runner, request.subject, args.script)
    }))
}

async fn run(
    runner: StepRunner,
    node: String,
    script: Option<String>,
) -> Result<Report, Diagnostics> {
    let (says, command) = match &script {
        Some(script) => (
            "evaluating the expression",
            vec!["sh", "/geth-helpers/geth-exec.sh", script],
        ),
        None => ("", vec!["sh", "/geth-helpers/geth-attach.sh"]),
    };
    let exec = Act::Exec(Exec {
        container: CONTAINER.to_owned(),
        command: command.into_iter().map(str::to_owned).collect(),
        stdin: Vec::new(),
        tty: script.is_none(),
    });
    let outcome = runner.act(step(&node, says, SCRIPT_TIMEOUT_MS, exec)).await;
    let hint = "check that the node is running";
    let answer = outcome
        .answer
        .map_err(|failure| refuse_with("console", "", failure.message, hint))?;
    let exited = format!("the console exited with code {}", answer.code);
    if script.is_none() {
        return match answer.code {
            0 => Ok(report("", &Value::Null, Vec::new())),
            _ => Err(refuse("console", "", exited)),
        };
    }
    let text = String::from_utf8_lossy(&answer.body).trim().to_owned();
    // The console exits with 0 even after it prints an error.
    if answer.code != 0 || console::failed(&text) {
        let more: Value = serde_json::from_str(&answer.more).unwrap_or_default();
        let stderr = more.get("stderr").and_then(Value::as_str);
        let output = format!("{text} {}", stderr.unwrap_or_default());
        let message = format!("{exited}: {}", output.trim());
        return Err(refuse("console", "", message));
    }
    Ok(report(&text, &json!({"answer": text}), Vec::new()))
}
