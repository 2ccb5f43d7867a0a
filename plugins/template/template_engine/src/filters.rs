//! Filters and functions in addition to those of `MiniJinja`.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use chain_plugin_sdk::bindings::chain::plugin::host;
use hmac::{Hmac, KeyInit as _, Mac as _};
use minijinja::value::{Rest, ValueKind};
use minijinja::{Environment, Error, ErrorKind, State, Value};
use plugin_ethereum::address::Address;
use ripemd::Ripemd160;
use sha2::{Digest as _, Sha256};

use crate::convert::{invalid, parse, to_json, to_text};

pub fn add_to(environment: &mut Environment<'_>) {
    environment.add_filter("tojson", tojson);
    environment.add_filter("b64encode", b64encode);
    environment.add_filter("b64decode", b64decode);
    environment.add_filter("b58encode", b58encode);
    environment.add_filter("hexencode", hexencode);
    environment.add_filter("hexdecode", hexdecode);
    environment.add_filter("sha256", sha256);
    environment.add_filter("hmac_sha256", hmac_sha256);
    environment.add_filter("ripemd160", ripemd160);
    environment.add_filter("list", list);
    environment.add_filter("keccak256", keccak256);
    environment.add_filter("ethaddress", ethaddress);
    environment.add_function("facts", facts);
    environment.add_function("fail", fail);
}

/// Returns the filters that quote text for another language, such as shell or HTML. These filters mark their result as safe, which disables
/// further escaping. JSON and TOML templates must remove the mark.
pub fn quoting() -> [(&'static str, Value); 4] {
    [
        ("shellquote", Value::from_function(shellquote)),
        ("escape", Value::from_function(minijinja::filters::escape)),
        ("e", Value::from_function(minijinja::filters::escape)),
        // `format` belongs here, because it calls `escape` if its format string is marked as safe.
        ("format", Value::from_function(minijinja::filters::format)),
    ]
}

fn text(value: &Value) -> Result<String, Error> {
    to_text(&to_json(value)?).map_err(invalid)
}

fn bytes(value: &Value) -> Result<Vec<u8>, Error> {
    match value.as_bytes().filter(|_| !value.is_safe()) {
        Some(bytes) => Ok(bytes.to_vec()),
        None => text(value).map(String::into_bytes),
    }
}

/// Converts a value to bytes, like [`bytes`], but rejects text that contains the Unicode replacement character. The template operator `~`
/// inserts that character in place of bytes that are not valid UTF-8.
fn exact_bytes(value: &Value) -> Result<Vec<u8>, Error> {
    let is_text = value.kind() == ValueKind::String;
    if is_text
        && value
            .as_str()
            .is_some_and(|text| text.contains(char::REPLACEMENT_CHARACTER))
    {
        return Err(invalid(
            "`~` cannot join bytes; join their digits, and then use `hexdecode`",
        ));
    }
    bytes(value)
}

fn tojson(value: Value) -> Result<Value, Error> {
    Ok(Value::from_safe_string(to_json(&value)?.to_string()))
}

fn shellquote(value: Value) -> Result<Value, Error> {
    let escaped = text(&value)?.replace('\'', r"'\''");
    Ok(Value::from_safe_string(format!("'{escaped}'")))
}

fn b64encode(value: Value) -> Result<String, Error> {
    Ok(BASE64_STANDARD.encode(exact_bytes(&value)?))
}

// Decodes Base64. The error message omits the input, because the input may be a private key.
fn b64decode(value: Value) -> Result<Value, Error> {
    let decoded = BASE64_STANDARD.decode(bytes(&value)?);
    decoded
        .map(Value::from_bytes)
        .map_err(|_| invalid("b64decode: expected base64"))
}

fn b58encode(value: Value) -> Result<String, Error> {
    Ok(bs58::encode(exact_bytes(&value)?).into_string())
}

fn hexencode(value: Value) -> Result<String, Error> {
    Ok(hex::encode(exact_bytes(&value)?))
}

fn hexdecode(value: Value) -> Result<Value, Error> {
    let digits = bytes(&value)?;
    let decoded = hex::decode(digits.strip_prefix(b"0x").unwrap_or(&digits));
    decoded
        .map(Value::from_bytes)
        .map_err(|_| invalid("hexdecode: expected an even number of hexadecimal digits"))
}

/// Converts a value to a list, like the built-in `list` filter. In addition, converts a byte string to a list of numbers.
fn list(state: &State<'_, '_>, value: Value) -> Result<Value, Error> {
    match value
        .as_bytes()
        .filter(|_| value.kind() == ValueKind::Bytes)
    {
        Some(bytes) => Ok(bytes.iter().copied().map(Value::from).collect()),
        None => minijinja::filters::list(state, value),
    }
}

fn keccak256(value: Value) -> Result<String, Error> {
    let hash = plugin_ethereum::keccak::keccak256(&exact_bytes(&value)?);
    Ok(hex::encode(hash))
}

fn sha256(value: Value) -> Result<String, Error> {
    Ok(hex::encode(Sha256::digest(exact_bytes(&value)?)))
}

fn hmac_sha256(message: Value, key: Value) -> Result<String, Error> {
    let mac = Hmac::<Sha256>::new_from_slice(&exact_bytes(&key)?)
        .map_err(|_| invalid("hmac_sha256: invalid key"))?;
    let code = mac.chain_update(exact_bytes(&message)?).finalize();
    Ok(hex::encode(code.into_bytes()))
}

fn ripemd160(value: Value) -> Result<String, Error> {
    Ok(hex::encode(Ripemd160::digest(exact_bytes(&value)?)))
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

/// Implements the template function `facts(ROLE, SUBJECT)`. Returns the data that the first plugin with that role has published about the
/// subject, or undefined if there is no such data. `SUBJECT` is a subject or its ID, and defaults to the current subject.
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
