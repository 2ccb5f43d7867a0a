//! Requests that act on objects of another field manager, and requests that test a deletion in a dry run.

use http::Method;
use serde_json::Value;

use super::call::Call;
use super::{APPLY, FIELD_MANAGER, METADATA, bytes_of, escape};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::object_api::ApiKind;
use chain_model::state::ObjectId;

const MERGE_PATCH: &str = "application/merge-patch+json";

fn patch_call<'a>(kind: &'a ApiKind, id: &'a ObjectId, query: &str) -> Call<'a> {
    let path = format!("{}/{}?{query}", kind.path(&id.namespace), id.name);
    Call::new("patch", Method::PATCH, path).about(kind, &id.namespace, &id.name)
}

impl Connection {
    /// Returns the object that a forced server-side apply by `manager` would store. Writes nothing.
    pub(crate) async fn try_apply_as(
        &self,
        kind: &ApiKind,
        id: &ObjectId,
        object: &Value,
        manager: &str,
    ) -> Result<Value, ClusterError> {
        let manager = escape(manager);
        let query = format!("fieldManager={manager}&fieldValidation=Strict&force=true&dryRun=All");
        self.call(&Call {
            content_type: APPLY,
            body: bytes_of(object),
            ..patch_call(kind, id, &query)
        })
        .await
    }

    /// Sends a JSON merge patch.
    pub async fn merge_patch(
        &self,
        kind: &ApiKind,
        id: &ObjectId,
        patch: &Value,
    ) -> Result<(), ClusterError> {
        let call = Call {
            content_type: MERGE_PATCH,
            accept: METADATA,
            body: bytes_of(patch),
            writes: true,
            ..patch_call(kind, id, &format!("fieldManager={FIELD_MANAGER}"))
        };
        self.call(&call).await.map(drop)
    }

    /// Fails if the server would refuse to delete an object. Writes nothing.
    pub(crate) async fn try_delete(
        &self,
        kind: &ApiKind,
        id: &ObjectId,
    ) -> Result<(), ClusterError> {
        let call = Call {
            verb: "delete",
            method: Method::DELETE,
            ..patch_call(kind, id, "dryRun=All")
        };
        match self.call(&call).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}
