//! A request to run an operation.

use super::ServiceOperation;
use crate::Interrupt;
use chain_cluster::attach::Terminal;
use chain_operate::operate::OperationCall;
use chain_operate::secrets::Secrets;
use chain_render::ResolvedService;
use chain_runtime::contract::Blob;
use serde_json::Value;

/// An operation to run.
pub struct Request<'a> {
    /// One of [`operations`](crate::operate::operations).
    pub operation: ServiceOperation<'a>,
    /// The ID of the target, such as `chain` or `node/node0`.
    pub subject: &'a str,
    /// The arguments, which match the operation's schema.
    pub args: Value,
    /// The input files.
    pub files: Vec<Blob>,
    /// The terminal for interactive steps. Without one, such steps fail.
    pub terminal: Option<&'a dyn Terminal>,
    /// Ends an operation that [is undoable](undo::is_undoable).
    pub interrupt: Interrupt,
}

impl<'a> Request<'a> {
    /// Creates a request without files or a terminal.
    pub fn new(operation: ServiceOperation<'a>, subject: &'a str, args: Value) -> Self {
        Self {
            operation,
            subject,
            args,
            files: Vec::new(),
            terminal: None,
            interrupt: Interrupt::default(),
        }
    }

    pub(crate) fn into_call(
        self,
        services: &'a [ResolvedService],
        seed: [u8; 32],
        secrets: Secrets,
    ) -> OperationCall<'a> {
        OperationCall {
            service: self.operation.0,
            services,
            operation: self.operation.1,
            subject: self.subject,
            args: self.args,
            files: self.files,
            seed,
            secrets,
        }
    }
}
