//! The `join` operation, which gets a seat for a new node from an existing node.
//!
//! `pebble join ID` always prints `seat N` with the same N on every node, so an interrupted operation is safe to rerun.
//! The operation queries all existing nodes in parallel and uses the first response, so an unresponsive node causes no delay.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner, first_ok};
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{Act, Diagnostics, Exec, Host, Report, Request, Step, Topology, error};

use crate::{Identity, State, stored_state};

/// Starts `join`.
pub fn start(
    topology: Topology,
    request: Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let node = request.subject;
    let facts = host.facts(&node, "talker");
    let identity = facts
        .first()
        .and_then(|(_, text)| serde_json::from_str(text).ok());
    let Some(Identity { id }) = identity else {
        let message = format!("cannot find the ID of {node}");
        return Err(vec![error("id", "", message)]);
    };
    if let Some(State { seat }) = stored_state(host, &node) {
        let text = format!("{node} has seat {seat}");
        return Ok(AsyncOperation::ready(report(text)));
    }
    let own = topology.subjects.iter().find(|subject| subject.id == node);
    let ordinal = own.map_or(0, |subject| subject.ordinal);
    let mut older = topology.subjects;
    older.retain(|other| other.kind == "node" && !other.foreign && other.ordinal < ordinal);
    older.sort_by_key(|other| other.ordinal);
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        if older.is_empty() {
            return Err(no_seat("there is no older node to ask"));
        }
        let answers = first_ok(older.iter().map(|other| ask(&runner, &other.id, &id))).await;
        let seat = answers.map_err(|reasons| no_seat(&reasons.join("; ")))?;
        let store = Step {
            on: node.clone(),
            says: format!("storing seat {seat}"),
            sensitive: false,
            timeout_ms: 0,
            act: Act::Remember(json!(State { seat }).to_string()),
        };
        match runner.act(store).await.answer {
            Ok(_) => Ok(report(format!("{node} took seat {seat}"))),
            Err(failure) => Err(no_seat(&format!(
                "cannot store the seat: {}",
                failure.message
            ))),
        }
    }))
}

/// Asks `node` for the seat of the new node with this ID.
async fn ask(runner: &StepRunner, node: &str, id: &str) -> Result<u32, String> {
    let step = Step {
        on: node.to_owned(),
        says: format!("asking {node} for a seat"),
        sensitive: false,
        timeout_ms: 10_000,
        act: Act::Exec(Exec {
            container: "chorus".to_owned(),
            command: ["pebble", "join", id].map(str::to_owned).into(),
            stdin: Vec::new(),
            tty: false,
        }),
    };
    match runner.act(step).await.answer {
        Ok(answer) if answer.code == 0 => {
            let text = String::from_utf8_lossy(&answer.body).trim().to_owned();
            let seat = text
                .strip_prefix("seat ")
                .and_then(|seat| seat.parse().ok());
            let excerpt: String = text.chars().take(60).collect();
            seat.ok_or_else(|| format!("{node}: answered `{excerpt}`"))
        }
        Ok(answer) => Err(format!("{node}: exited with code {}", answer.code)),
        Err(failure) => Err(format!("{node}: {}", failure.message)),
    }
}

fn report(text: String) -> Report {
    Report {
        text,
        table: "null".to_owned(),
        files: Vec::new(),
        notes: Vec::new(),
    }
}

fn no_seat(reason: &str) -> Diagnostics {
    vec![
        error("no-seat", "", format!("no node gave a seat: {reason}"))
            .hint("check that the other nodes are running, then try again"),
    ]
}
