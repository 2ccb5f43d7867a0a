//! Turns an error response into a [`ClusterError`], and decides whether a retry may help.

use std::time::Duration;

use http::StatusCode;
use serde_json::Value;

use super::call::Call;
use crate::connect::Connection;
use crate::error::{ClusterError, Denial, FieldConflict};

pub(super) enum CallError {
    /// A retry does not help.
    Permanent(ClusterError),
    /// A retry may help. Holds the server's `Retry-After` delay, if any.
    Transient(ClusterError, Option<Duration>),
}

impl Connection {
    pub(super) fn classify(
        &self,
        call: &Call<'_>,
        attempts: u32,
        status: StatusCode,
        retry_after: Option<Duration>,
        bytes: &[u8],
    ) -> CallError {
        let answer: Value = serde_json::from_slice(bytes).unwrap_or_default();
        let text = |pointer: &str| {
            answer
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let reason = text("/reason");
        let message = match text("/message") {
            "" => status.canonical_reason().unwrap_or("no message").to_owned(),
            message => message.to_owned(),
        };
        let what = call.what();
        let code = status.as_u16();
        let permanent = match code {
            401 => ClusterError::Unauthorized {
                server: self.server.clone(),
                context: self.context_name.clone(),
            },
            // Check the message to recognize an RBAC denial, which contains "cannot VERB resource". Admission control (quotas, Pod
            // Security) also returns 403, but with other messages.
            403 if message.contains(" cannot ") => ClusterError::Forbidden(Box::new(Denial {
                verb: call.verb.to_owned(),
                resource: call
                    .kind
                    .map_or_else(|| what.clone(), |kind| kind.plural.clone()),
                group: call
                    .kind
                    .map_or_else(String::new, |kind| kind.group.clone()),
                namespace: call.namespace.to_owned(),
                message,
            })),
            404 => ClusterError::NotFound { what, message },
            409 if reason == "AlreadyExists" => ClusterError::AlreadyExists { what },
            409 => match field_conflicts(&answer) {
                conflicts if conflicts.is_empty() => ClusterError::Conflict { what, message },
                conflicts => ClusterError::FieldConflict { what, conflicts },
            },
            429 | 500..=599 => {
                let retry_after = retry_after.or_else(|| {
                    answer
                        .pointer("/details/retryAfterSeconds")
                        .and_then(Value::as_u64)
                        .map(Duration::from_secs)
                });
                let error = ClusterError::ServerFailure {
                    what,
                    code,
                    message,
                    attempts,
                };
                return CallError::Transient(error, retry_after);
            }
            _ => ClusterError::Refused {
                what,
                code,
                message,
            },
        };
        CallError::Permanent(permanent)
    }
}

/// Parses the field conflicts in a 409 response to a server-side apply.
fn field_conflicts(status: &Value) -> Vec<FieldConflict> {
    let mut conflicts: Vec<FieldConflict> = status
        .pointer("/details/causes")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter(|cause| cause.get("reason").and_then(Value::as_str) == Some("FieldManagerConflict"))
        .map(|cause| {
            let text = |key: &str| cause.get(key).and_then(Value::as_str).unwrap_or_default();
            FieldConflict {
                manager: text("message")
                    .strip_prefix("conflict with ")
                    .unwrap_or(text("message"))
                    .to_owned(),
                path: text("field").to_owned(),
            }
        })
        .collect();
    conflicts.sort();
    conflicts
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn conflicts_name_manager_and_field() {
        let status = json!({"details": {"causes": [
            {"reason": "FieldManagerConflict", "message": "conflict with \"hpa\" using apps/v1", "field": ".spec.replicas"},
            {"reason": "Other", "message": "x", "field": ".y"},
        ]}});
        assert_eq!(
            field_conflicts(&status),
            vec![FieldConflict {
                manager: "\"hpa\" using apps/v1".into(),
                path: ".spec.replicas".into()
            }]
        );
    }
}
