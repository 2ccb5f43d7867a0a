//! The `greet` operation, which sends the chain's greeting to a node over TLS, using the node's own certificate and key.
//!
//! The step only refers to the key: the host uses it for the connection, and the plugin never sees it.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::serde_json;
use chain_plugin_sdk::{
    Act, Diagnostics, Host, Http, Operate, Outcome, Ref, Report, Request, Step, Tls, Topology,
    Turn, error,
};

use crate::Options;

/// A run of `greet`.
pub struct Greet(AsyncOperation);

impl Operate for Greet {
    fn start(all: Topology, what: Request, _host: &dyn Host) -> Result<Self, Diagnostics> {
        let Options { greeting, .. } = serde_json::from_str(&what.options)
            .map_err(|fault| vec![error("options", "", fault.to_string())])?;
        let node = all
            .subjects
            .iter()
            .find(|subject| subject.id == what.subject);
        let name = node.map(|node| node.name.clone()).unwrap_or_default();
        let step = greeting_step(&what, name, greeting);
        Ok(Self(AsyncOperation::new(
            what.now_ms,
            |runner| async move {
                let message = match runner.act(step).await.answer {
                    Ok(answer) if answer.code == 200 => {
                        return Ok(Report {
                            text: String::from_utf8_lossy(&answer.body).into_owned(),
                            table: "null".to_owned(),
                            files: Vec::new(),
                            notes: Vec::new(),
                        });
                    }
                    Ok(answer) => format!("the node returned status {}", answer.code),
                    Err(failure) => failure.message,
                };
                Err(vec![error("greet", "", message)])
            },
        )))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

fn greeting_step(request: &Request, node_name: String, greeting: String) -> Step {
    let own = |name: &str| Ref {
        role: request.role.clone(),
        instance: request.instance.clone(),
        subject: request.subject.clone(),
        name: name.to_owned(),
    };
    Step {
        on: request.subject.clone(),
        says: format!("greeting {node_name}"),
        sensitive: false,
        timeout_ms: 5_000,
        act: Act::Http(Http {
            port: "ask".to_owned(),
            h2: false,
            tls: Some(Tls {
                server_name: node_name,
                roots: Vec::new(),
                identity: Some((own("id"), own("seed"))),
            }),
            method: "POST".to_owned(),
            path: "/greeting".to_owned(),
            headers: Vec::new(),
            body: greeting.into_bytes(),
        }),
    }
}
