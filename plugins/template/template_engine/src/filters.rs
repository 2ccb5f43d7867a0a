//! Filters and functions in addition to those of `MiniJinja`.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use chain_plugin_sdk::bindings::chain::plugin::host;
use minijinja::value::Rest;
use minijinja::{Environment, Error, ErrorKind, State, Value};
use plugin_ethereum::address::Address;
use sha2::{Digest as _, Sha256};

use crate::convert::{invalid, parse, to_json, to_text};

pub fn add_to(environment: &mut Environment<'_>) {
    environment.add_filter("tojson", tojson);
    environment.add_filter("shellquote", shellquote);
    environment.add_filter("b64encode", b64encode);
    environment.add_filter("sha256", sha256);
    environment.add_filter("ethaddress", ethaddress);
    environment.add_function("facts", facts);
    environment.add_function("fail", fail);
}

fn text(value: &Value) -> Result<String, Error> {
    to_text(&to_json(value)?).map_err(invalid)
}

fn bytes(value: &Value) -> Result<Vec<u8>, Error> {
    match value.as_bytes() {
        Some(bytes) => Ok(bytes.to_vec()),
        None => text(value).map(String::into_bytes),
    }
}

fn tojson(value: Value) -> Result<Value, Error> {
    Ok(Value::from_safe_string(to_json(&value)?.to_string()))
}

fn shellquote(value: Value) -> Result<Value, Error> {
    let escaped = text(&value)?.replace('\'', r"'\''");
    Ok(Value::from_safe_string(format!("'{escaped}'")))
}

fn b64encode(value: Value) -> Result<String, Error> {
    Ok(BASE64_STANDARD.encode(bytes(&value)?))
}

fn sha256(value: Value) -> Result<String, Error> {
    Ok(hex::encode(Sha256::digest(bytes(&value)?)))
}

/// Returns the Ethereum address of an uncompressed secp256k1 public key, with or without its prefix `04`.
fn ethaddress(key: String) -> Result<String, Error> {
    let bytes = hex::decode(key.trim_start_matches("0x")).unwrap_or_default();
    match bytes.split_last_chunk() {
        Some(([] | [4], point)) => Ok(format!("0x{}", Address::of_public_key(point).digits())),
        _ => Err(invalid(
            "ethaddress: expected an uncompressed public key in hexadecimal, such as keys.NAME.publicKey",
        )),
    }
}

fn fail(message: String) -> Result<Value, Error> {
    Err(invalid(message))
}

/// `facts(ROLE, SUBJECT)`: the facts from the role's first instance, or undefined if it has published none. `SUBJECT` is a
/// subject or its ID, and defaults to the current subject.
fn facts(state: &State<'_, '_>, role: String, arguments: Rest<Value>) -> Result<Value, Error> {
    let subject = match arguments.as_slice() {
        [] => state.lookup("subject").unwrap_or_default(),
        [subject] => subject.clone(),
        _ => return Err(Error::from(ErrorKind::TooManyArguments)),
    };
    let id = match subject.as_str() {
        Some(_) => subject,
        None => subject.get_attr("id")?,
    };
    let id = id.as_str().ok_or_else(|| invalid("expected a subject"))?;
    let instances = host::facts(id, &role);
    let first = instances.first();
    Ok(first.map(|(_, facts)| parse(facts)).unwrap_or_default())
}
