//! Collects the steps that the host starts, so that the driver decides when and how they end.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use chain_model::tls::TlsSettings;
use chain_operate::operate::StepExecutor;
use futures::channel::oneshot;
use serde_json::Value;

use crate::{Exec, Failure, Http, Response, Subject};

pub(crate) type Answer = Result<Response, Failure>;

/// A step that an operation has requested, after the host has validated it.
pub(crate) enum Action {
    Http(Box<Http>, Duration),
    Exec(Exec),
    Logs,
    Wait,
    Sleep(Duration),
    /// Saves a service's state. Holds the identifier of the service, and the state.
    Remember(String, Value),
    Amend(Value),
    Renew(Vec<String>),
    Other(String, Value),
}

pub(crate) struct Step {
    pub(crate) subject: String,
    pub(crate) action: Action,
    pub(crate) reply: oneshot::Sender<Answer>,
}

#[derive(Default)]
pub(crate) struct Queue {
    pub(crate) steps: RefCell<Vec<Step>>,
    pub(crate) says: RefCell<Vec<(String, String)>>,
    pub(crate) warnings: RefCell<Vec<String>>,
    pub(crate) now_ms: Cell<u64>,
}

impl Queue {
    async fn push(&self, subject: &str, action: Action) -> Answer {
        let (reply, answer) = oneshot::channel();
        self.steps.borrow_mut().push(Step {
            subject: subject.to_owned(),
            action,
            reply,
        });
        answer.await.expect("the driver answers each step")
    }
}

impl StepExecutor for Queue {
    async fn exec(
        &self,
        on: &Subject,
        container: &str,
        command: &[String],
        stdin: &[u8],
        tty: bool,
        _: Duration,
    ) -> Answer {
        let exec = Exec {
            container: container.to_owned(),
            command: command.to_vec(),
            stdin: stdin.to_vec(),
            tty,
        };
        self.push(&on.id, Action::Exec(exec)).await
    }

    async fn http(
        &self,
        on: &Subject,
        _: u16,
        request: &Http,
        _: Option<TlsSettings>,
        timeout: Duration,
    ) -> Answer {
        self.push(&on.id, Action::Http(request.clone().into(), timeout))
            .await
    }

    async fn logs(&self, on: &Subject, _: &str, _: u64, _: u32, _: Duration) -> Answer {
        self.push(&on.id, Action::Logs).await
    }

    async fn wait(&self, on: &Subject, _: &Value, _: Duration) -> Answer {
        self.push(&on.id, Action::Wait).await
    }

    async fn remember(&self, on: &Subject, key: &str, state: Value) -> Answer {
        self.push(&on.id, Action::Remember(key.to_owned(), state))
            .await
    }

    async fn amend(&self, patch: Value) -> Answer {
        self.push("", Action::Amend(patch)).await
    }

    async fn renew(&self, on: &Subject, items: &[String]) -> Answer {
        self.push(&on.id, Action::Renew(items.to_vec())).await
    }

    async fn other(&self, on: &Subject, kind: &str, argument: Value) -> Answer {
        self.push(&on.id, Action::Other(kind.to_owned(), argument))
            .await
    }

    async fn sleep(&self, duration: Duration) {
        let _ = self.push("", Action::Sleep(duration)).await;
    }

    fn warned(&self, warnings: Vec<String>) {
        self.warnings.replace(warnings);
    }

    fn now_ms(&self) -> u64 {
        self.now_ms.get()
    }

    fn says(&self, on: &Subject, text: &str) {
        let entry = (on.id.clone(), text.to_owned());
        self.says.borrow_mut().push(entry);
    }
}
