//! Applies the spec changes (amendments) that a plugin operation requests.

use chain_diagnostic::Diagnose;
use serde_json::Value;

use chain_model::spec::ChainSpec;
use chain_model::state::{Store, StoreError};

/// The reason why a plugin's change to the spec was refused.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum AmendError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("this change makes the chain's spec invalid")]
    Invalid(#[from] serde_json::Error),
    #[error(
        "plugins cannot change `schedules`, or the `images` and `patches` of a chain with schedules"
    )]
    AffectsSchedules,
}

/// Returns the spec of the latest revision with a merge patch (RFC 7396) applied.
pub async fn amended_spec<S: Store>(store: &S, patch: &Value) -> Result<ChainSpec, AmendError> {
    let number = store
        .load_head()
        .await?
        .map_or(0, |stored| stored.head.revision);
    let before = store.read_revision(number).await?.spec;
    let latest = ChainSpec::from_json(before.clone())?;
    let mut spec = before.clone();
    json_patch::merge(&mut spec, patch);
    complete_folders(&mut spec, &before);
    let amended = ChainSpec::from_json(spec)?;
    if affects_schedules(&latest, &amended) {
        return Err(AmendError::AffectsSchedules);
    }
    Ok(amended)
}

/// Returns whether a spec change could affect what a scheduled pod runs, or where the pod sends backups. Only the user may make such a
/// change, because the pod can read all of the chain's private keys.
pub fn affects_schedules(before: &ChainSpec, after: &ChainSpec) -> bool {
    let changes_pods = before.images != after.images || before.patches != after.patches;
    before.schedules != after.schedules || (changes_pods && !after.schedules.is_empty())
}

/// Fills in the missing `files` of folder values in `spec`. A plugin operation may refer to a folder by its digest alone. The file list is
/// then copied from the previous spec (`before`), from the folder with the same field name and digest.
fn complete_folders(spec: &mut Value, before: &Value) {
    let known = folder_values(before);
    let key = |pointer: &str| pointer.rsplit('/').next().map(str::to_owned);
    for (pointer, digest) in folder_values(spec) {
        let same = known
            .iter()
            .find(|(earlier, other)| *other == digest && key(earlier) == key(&pointer));
        if let Some(stored) = same.and_then(|(earlier, _)| before.pointer(earlier))
            && let Some(value) = spec.pointer_mut(&pointer)
        {
            value.clone_from(stored);
        }
    }
}

/// Finds the folder values in `value`, at any depth. A folder value is a map with only a `digest` and, optionally, `files`. Returns the
/// JSON pointer and the digest of each folder.
pub fn folder_values(value: &Value) -> Vec<(String, String)> {
    let children: Vec<(String, &Value)> = match value {
        Value::Array(items) => (0..)
            .map(|index: usize| index.to_string())
            .zip(items)
            .collect(),
        Value::Object(fields) => {
            if fields.keys().all(|key| key == "digest" || key == "files")
                && let Some(Value::String(digest)) = fields.get("digest")
            {
                return vec![(String::new(), digest.clone())];
            }
            let escape = |key: &str| key.replace('~', "~0").replace('/', "~1");
            fields
                .iter()
                .map(|(key, field)| (escape(key), field))
                .collect()
        }
        _ => Vec::new(),
    };
    let below = children.into_iter().flat_map(|(key, child)| {
        let found = folder_values(child).into_iter();
        found.map(move |(pointer, digest)| (format!("/{key}{pointer}"), digest))
    });
    below.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_operation_can_name_a_folder_by_its_digest() {
        let folder = |file: &str| json!({"digest": "d", "files": {file: "text"}});
        let before = json!({"apps": [{"assets": folder("a"), "source": folder("b")}]});
        let mut spec = json!({"apps": [{"source": {"digest": "e"}}, {"source": {"digest": "d"}}]});
        complete_folders(&mut spec, &before);
        assert_eq!(
            spec,
            json!({"apps": [{"source": {"digest": "e"}}, {"source": folder("b")}]})
        );
    }
}
