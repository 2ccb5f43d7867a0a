//! The reader of CITA-Cloud's `kms.db`.

use crate::Parser;
use crate::included::cita_cloud::sqlite::{Table, Value, database, rows};

/// Checks that the rows read from a database file are no larger than the file. Also checks that the rows are unchanged after they are
/// written and read again.
pub const SQLITE: Parser = Parser {
    // `SQLite` wrote this file. It has pages of 512 bytes, and the table has an interior page.
    seeds: || vec![include_bytes!("../seeds/accounts.db").to_vec()],
    check,
};

const TABLE: &str = "account";

fn check(file: &[u8]) -> bool {
    let Some(found) = rows(file, TABLE) else {
        return false;
    };
    let size = |value: &Value| match value {
        Value::Text(text) => 1 + text.len(),
        Value::Blob(bytes) => 1 + bytes.len(),
        Value::Null | Value::Integer(_) => 1,
    };
    let values = found.iter().flat_map(|(_, values)| values);
    assert!(found.len() + values.map(size).sum::<usize>() <= file.len());
    let table = Table {
        name: TABLE.to_owned(),
        sql: String::new(),
        rows: found.clone(),
    };
    // The writer accepts only one page of rows with ascending IDs.
    if let Ok(written) = database(&[table]) {
        assert_eq!(rows(&written, TABLE), Some(found));
    }
    true
}
