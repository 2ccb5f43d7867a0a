//! Reads the rows of a table from a small database that another program wrote.

use std::collections::BTreeSet;

use super::Value;

/// Page types of a table b-tree.
const INTERIOR: u8 = 0x05;
const LEAF: u8 = 0x0d;

/// The maximum b-tree depth. The databases that this module reads are much smaller.
const MAX_DEPTH: u8 = 4;

/// Returns the rows of a table, each with its ID.
/// Returns `None` if `file` is not a database, the table is missing, or a row is longer than a page.
#[must_use]
pub fn rows(file: &[u8], table: &str) -> Option<Vec<(i64, Vec<Value>)>> {
    if !file.starts_with(b"SQLite format 3\0") {
        return None;
    }
    let page_size = match u16_at(file, 16)? {
        1 => 65536,
        size => usize::from(size),
    };
    let reserved = usize::from(*file.get(20)?);
    let usable = page_size.checked_sub(reserved)?;
    let mut database = Database {
        file,
        page_size,
        usable,
        visited: BTreeSet::new(),
    };
    let mut schema = Vec::new();
    database.collect(1, 0, &mut schema)?;
    let root = schema
        .iter()
        .find_map(|(_, columns)| match columns.as_slice() {
            [
                Value::Text(kind),
                Value::Text(name),
                _,
                Value::Integer(root),
                ..,
            ] if kind == "table" && name == table => usize::try_from(*root).ok(),
            _ => None,
        })?;
    let mut all = Vec::new();
    database.collect(root, 0, &mut all)?;
    Some(all)
}

struct Database<'a> {
    file: &'a [u8],
    page_size: usize,
    usable: usize,
    /// The numbers of the pages that were already read. A valid file never refers to the same page twice.
    visited: BTreeSet<usize>,
}

impl Database<'_> {
    /// Appends the rows of the subtree at `page` to `rows`. Pages are numbered from 1.
    fn collect(&mut self, page: usize, depth: u8, rows: &mut Vec<(i64, Vec<Value>)>) -> Option<()> {
        if depth > MAX_DEPTH || !self.visited.insert(page) {
            return None;
        }
        let start = page.checked_sub(1)?.checked_mul(self.page_size)?;
        let bytes = self.file.get(start..start.checked_add(self.page_size)?)?;
        // The first page starts with the 100-byte file header.
        let head = if page == 1 { 100 } else { 0 };
        let kind = *bytes.get(head)?;
        let count = usize::from(u16_at(bytes, head + 3)?);
        let cells = head + if kind == INTERIOR { 12 } else { 8 };
        // Track the remaining space of the page, to reject overlapping cells. All records together must fit into one page.
        let mut free = self.page_size;
        for cell in 0..count {
            let at = usize::from(u16_at(bytes, cells + 2 * cell)?);
            let mut cell = bytes.get(at..)?;
            match kind {
                INTERIOR => self.collect(child(cell)?, depth + 1, rows)?,
                LEAF => {
                    let length = usize::try_from(varint(&mut cell)?).ok()?;
                    let id = i64::from_ne_bytes(varint(&mut cell)?.to_ne_bytes());
                    if length > self.usable.checked_sub(35)? {
                        return None;
                    }
                    free = free.checked_sub(length)?;
                    rows.push((id, record(cell.get(..length)?)?));
                }
                _ => return None,
            }
        }
        if kind == INTERIOR {
            self.collect(child(bytes.get(head + 8..)?)?, depth + 1, rows)?;
        }
        Some(())
    }
}

fn child(bytes: &[u8]) -> Option<usize> {
    let number = u32::from_be_bytes(*bytes.first_chunk()?);
    usize::try_from(number).ok()
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_be_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Decodes the values of a record.
fn record(bytes: &[u8]) -> Option<Vec<Value>> {
    let mut types = bytes;
    let header = usize::try_from(varint(&mut types)?).ok()?;
    let used = bytes.len() - types.len();
    let mut types = types.get(..header.checked_sub(used)?)?;
    let mut bodies = bytes.get(header..)?;
    let mut values = Vec::new();
    while !types.is_empty() {
        let serial_type = varint(&mut types)?;
        let length = match serial_type {
            0 | 8 | 9 => 0,
            1..=4 => usize::try_from(serial_type).ok()?,
            5 => 6,
            6 | 7 => 8,
            10 | 11 => return None,
            longer => usize::try_from((longer - 12) / 2).ok()?,
        };
        let (body, rest) = bodies.split_at_checked(length)?;
        bodies = rest;
        values.push(match serial_type {
            0 | 7 => Value::Null,
            1..=6 => Value::Integer(integer(body)),
            8 => Value::Integer(0),
            9 => Value::Integer(1),
            blob if blob % 2 == 0 => Value::Blob(body.to_vec()),
            _ => Value::Text(String::from_utf8(body.to_vec()).ok()?),
        });
    }
    Some(values)
}

/// Decodes a signed big-endian integer of any length.
fn integer(bytes: &[u8]) -> i64 {
    let negative = bytes.first().is_some_and(|byte| byte & 0x80 != 0);
    let begin = if negative { -1 } else { 0 };
    bytes
        .iter()
        .fold(begin, |all: i64, byte| (all << 8) | i64::from(*byte))
}

/// Consumes a varint from the front of `bytes`. Each byte holds seven bits, except the ninth, which holds eight.
fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0_u64;
    for place in 0..9 {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        if place == 8 {
            return Some((value << 8) | u64::from(*byte));
        }
        value = (value << 7) | u64::from(byte & 0x7f);
        if byte & 0x80 == 0 {
            break;
        }
    }
    Some(value)
}

#[cfg(test)]
mod tests {
    use rusqlite::{Connection, params};

    use super::*;

    fn database(rows: i64) -> Vec<u8> {
        let mut connection = Connection::open_in_memory().unwrap();
        let sql = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, key BLOB, count INTEGER)";
        connection.execute(sql, []).unwrap();
        for row in 1..=rows {
            let sql = "INSERT INTO t (name, key, count) VALUES (?1, ?2, ?3)";
            let count = if row % 2 == 0 { row * 1000 } else { -row };
            connection
                .execute(sql, params!["é", vec![9_u8; 96], count])
                .unwrap();
        }
        connection.serialize("main").unwrap().to_vec()
    }

    #[test]
    fn what_sqlite_wrote_is_read_be_it_one_page_or_many() {
        for count in [0, 2, 500] {
            let file = database(count);
            let read = rows(&file, "t").unwrap();
            assert_eq!(read.len(), usize::try_from(count).unwrap());
            for (number, (id, columns)) in (1..).zip(&read) {
                let count = if number % 2 == 0 {
                    number * 1000
                } else {
                    -number
                };
                let expected = [
                    Value::Null,
                    Value::Text("é".to_owned()),
                    Value::Blob(vec![9; 96]),
                    Value::Integer(count),
                ];
                assert_eq!((*id, columns.as_slice()), (number, &expected[..]));
            }
        }
    }

    #[test]
    fn what_is_no_database_has_no_rows() {
        let file = database(3);
        assert_eq!(rows(&file, "u"), None);
        assert_eq!(rows(b"SQLite format 3\0", "t"), None);
        assert_eq!(rows(b"no", "t"), None);
        assert_eq!(rows(&file[..5000], "t"), None);
    }

    /// If the reader allowed repeated references to a page or cell, a file of a few pages could expand to billions of rows.
    #[test]
    fn repeated_pages_and_overlapping_cells_are_rejected() {
        // The root of the table is the second page. Its header has the number of cells at offset 3.
        const ROOT: usize = 4096;
        for (count, kind, header) in [(500, INTERIOR, 12), (1, LEAF, 8)] {
            let mut file = database(count);
            assert_eq!(file[ROOT], kind);
            let first_cell = file[ROOT + header..][..2].to_vec();
            file[ROOT + 3..][..2].copy_from_slice(&100_u16.to_be_bytes());
            file[ROOT + header..][..200].copy_from_slice(&first_cell.repeat(100));
            assert_eq!(rows(&file, "t"), None);
        }
    }
}
