//! Reads and writes `kms.db`, the database in which the KMS stores its password hash and a node's keys.
//!
//! A new database has the same content as a database that the command `kms create` writes. It has two tables and one account with key ID 1.
//! The tables are defined by the SQL statements of `kms_sm` v4.0.0. The KMS writes to the file when it creates more accounts (test vector
//! `kms_db_schema`).

use thiserror::Error;

use zeroize::Zeroizing;

use crate::account::Account;
use crate::kms::{Generation, Password};
use crate::signature::public_key;
use crate::sqlite::{SqliteError, Table, Value, database, rows};
use crate::v6::Family;

/// The name of the file.
pub const FILE_NAME: &str = "kms.db";

/// The key ID of the account in a new database.
pub const KEY_ID: i64 = 1;

/// The content of the `key_id` file. It has no newline, because the controller would not trim it.
pub const KEY_ID_FILE: &str = "1";

/// The value that `kms create` writes to the `description` column.
const DESCRIPTION: &str = "create by cmd";

/// The SQL statement with which the KMS creates the `config` table. `SQLite` stores it in this form, without `if not exists`.
const CONFIG_SQL: &str = "CREATE TABLE config (
             id integer primary key,
             password BLOB,
             config_type TEXT
         )";
const ACCOUNT_SQL: &str = "CREATE TABLE account (
             id INTEGER PRIMARY KEY,
             pubkey BLOB,
             privkey BLOB,
             description TEXT
         )";

/// Renders a new `kms.db` with one account. The output is deterministic.
///
/// This never fails in practice, because the fixed-size rows always fit on a page.
pub fn render(
    password: &Password,
    generation: Generation,
    account: &Account,
) -> Result<Vec<u8>, SqliteError> {
    render_of(
        Family::Sm,
        password,
        generation,
        account.private(),
        account.public(),
    )
}

/// Like [`render`], for a key of either crypto family.
///
/// The `config_type` column records the family, and a KMS of the other family rejects the file.
pub fn render_of(
    family: Family,
    password: &Password,
    generation: Generation,
    private: &[u8; 32],
    public: &[u8; 64],
) -> Result<Vec<u8>, SqliteError> {
    database(&[
        Table {
            name: "config".to_owned(),
            sql: CONFIG_SQL.to_owned(),
            rows: vec![(
                1,
                vec![
                    Value::Null,
                    Value::Blob(password.stored_hash_of(family).to_vec()),
                    Value::Text(family.to_string()),
                ],
            )],
        },
        Table {
            name: "account".to_owned(),
            sql: ACCOUNT_SQL.to_owned(),
            rows: vec![(
                KEY_ID,
                vec![
                    Value::Null,
                    Value::Blob(public.to_vec()),
                    Value::Blob(password.encrypt_of(family, generation, private).to_vec()),
                    Value::Text(DESCRIPTION.to_owned()),
                ],
            )],
        },
    ])
}

/// The reason why an existing `kms.db` cannot be imported.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KmsDbError {
    /// The file is not a `SQLite` database, or lacks the KMS tables.
    #[error("the file is not a KMS database")]
    NoDatabase,
    /// A KMS of another crypto family created the database.
    #[error("the database uses the crypto family {0}, but this KMS uses {1}")]
    Family(String, Family),
    /// The password is wrong.
    #[error("the password does not open the database")]
    Password,
    /// The database was created by another group of KMS releases, which derives a different encryption key.
    #[error("the database is from another release, so this KMS would sign with the wrong key")]
    Generation,
    /// The database has no key with this ID.
    #[error("the database has no key {0}")]
    NoKey(i64),
}

/// Decrypts the key `key_id` in an existing `kms.db` and returns its 32-byte big-endian scalar.
///
/// Fails if a KMS of this family and generation would reject the file or would decrypt the wrong key.
pub fn open(
    file: &[u8],
    family: Family,
    password: &Password,
    generation: Generation,
    key_id: i64,
) -> Result<Zeroizing<[u8; 32]>, KmsDbError> {
    let config = rows(file, "config").ok_or(KmsDbError::NoDatabase)?;
    let Some((_, columns)) = config.first() else {
        return Err(KmsDbError::NoDatabase);
    };
    let [_, Value::Blob(hash), Value::Text(own)] = columns.as_slice() else {
        return Err(KmsDbError::NoDatabase);
    };
    if own != family.name() {
        return Err(KmsDbError::Family(own.clone(), family));
    }
    if *hash != password.stored_hash_of(family) {
        return Err(KmsDbError::Password);
    }
    let accounts = rows(file, "account").ok_or(KmsDbError::NoDatabase)?;
    let found = accounts.into_iter().find(|(id, _)| *id == key_id);
    let (_, columns) = found.ok_or(KmsDbError::NoKey(key_id))?;
    let [_, Value::Blob(public), Value::Blob(encrypted), ..] = columns.as_slice() else {
        return Err(KmsDbError::NoDatabase);
    };
    let encrypted = <&[u8; 32]>::try_from(encrypted.as_slice());
    let encrypted = encrypted.map_err(|_| KmsDbError::NoDatabase)?;
    let private = password.decrypt_of(family, generation, encrypted);
    let is_its_own = public_key(family, &private).is_some_and(|own| own == public.as_slice());
    is_its_own.then_some(private).ok_or(KmsDbError::Generation)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{text, vector};
    use rusqlite::{Connection, params};
    use std::path::PathBuf;

    fn password() -> Password {
        Password::parse("123456\n").unwrap()
    }

    fn account() -> Account {
        Account::from_private(&[1; 32]).unwrap()
    }

    fn bytes() -> Vec<u8> {
        render(&password(), Generation::V4, &account()).unwrap()
    }

    /// A temporary file for one test, which is removed on drop.
    struct File(PathBuf);

    impl File {
        fn new(test: &str) -> Self {
            let name = format!("kms-{test}-{}.db", std::process::id());
            let path = std::env::temp_dir().join(name);
            let _ = std::fs::remove_file(&path);
            Self(path)
        }
    }

    impl Drop for File {
        fn drop(&mut self) {
            let _ = std::fs::remove_file(&self.0);
        }
    }

    fn integrity(connection: &Connection) -> String {
        connection
            .query_row("PRAGMA integrity_check", [], |row| row.get(0))
            .unwrap()
    }

    fn first_account(connection: &Connection) -> (i64, [u8; 64], [u8; 32], String) {
        let sql = "SELECT id, pubkey, privkey, description FROM account WHERE id = 1";
        connection
            .query_row(sql, [], |row| {
                Ok((row.get(0)?, row.get(1)?, row.get(2)?, row.get(3)?))
            })
            .unwrap()
    }

    /// Creates a database by running the same SQL statements as the KMS.
    fn written_by_sqlite(file: &File) {
        let connection = Connection::open(&file.0).unwrap();
        for sql in [CONFIG_SQL, ACCOUNT_SQL] {
            let sql = sql.replacen("CREATE TABLE", "create table if not exists", 1);
            connection.execute(&sql, []).unwrap();
        }
        let hash = password().stored_hash();
        let sql = "INSERT INTO config (id, password, config_type) values (?1, ?2, ?3)";
        connection.execute(sql, params![1, hash, "sm"]).unwrap();
        insert(&connection, &account());
    }

    fn insert(connection: &Connection, account: &Account) {
        let encrypted = password().encrypt(Generation::V4, account.private());
        let sql = "INSERT INTO account (pubkey, privkey, description) values (?1, ?2, ?3)";
        connection
            .execute(sql, params![account.public(), encrypted, DESCRIPTION])
            .unwrap();
    }

    #[test]
    fn one_that_was_made_elsewhere_is_opened_or_refused_with_its_reason() {
        let file = File::new("open");
        written_by_sqlite(&file);
        let made = std::fs::read(&file.0).unwrap();
        let opened = |password: &str, generation, key| {
            let password = Password::parse(password).unwrap();
            open(&made, Family::Sm, &password, generation, key).map(|scalar| *scalar)
        };
        let private = *account().private();
        assert_eq!(opened("123456", Generation::V4, 1), Ok(private));
        let own = open(&bytes(), Family::Sm, &password(), Generation::V4, 1);
        assert_eq!(*own.unwrap(), private);
        let eth = open(&made, Family::Eth, &password(), Generation::V4, 1);
        let family = KmsDbError::Family("sm".to_owned(), Family::Eth);
        assert_eq!(eth.unwrap_err(), family);
        let refused = |password, generation, key| opened(password, generation, key).unwrap_err();
        assert_eq!(refused("123456", Generation::V5, 1), KmsDbError::Generation);
        assert_eq!(refused("1234567", Generation::V4, 1), KmsDbError::Password);
        assert_eq!(refused("123456", Generation::V4, 2), KmsDbError::NoKey(2));
        let none = open(b"key", Family::Sm, &password(), Generation::V4, 1);
        assert_eq!(none.unwrap_err(), KmsDbError::NoDatabase);
    }

    #[test]
    fn sqlite_reads_every_row_back() {
        let file = File::new("read");
        std::fs::write(&file.0, bytes()).unwrap();
        let connection = Connection::open(&file.0).unwrap();
        assert_eq!(integrity(&connection), "ok");

        let sql = "SELECT id, password, config_type FROM config";
        let config: (i64, [u8; 32], String) = connection
            .query_row(sql, [], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))
            .unwrap();
        assert_eq!(config, (1, password().stored_hash(), "sm".to_owned()));

        let (id, public, encrypted, description) = first_account(&connection);
        assert_eq!((id, description.as_str()), (KEY_ID, "create by cmd"));
        assert_eq!(&public, account().public());
        let private = password().decrypt(Generation::V4, &encrypted);
        assert_eq!(&*private, account().private());
        assert!(password().opens(Generation::V4, &encrypted, &public));
        assert!(!password().opens(Generation::V5, &encrypted, &public));
    }

    #[test]
    fn sqlite_goes_on_writing() {
        let file = File::new("write");
        std::fs::write(&file.0, bytes()).unwrap();
        let second = Account::from_private(&[2; 32]).unwrap();
        {
            let connection = Connection::open(&file.0).unwrap();
            insert(&connection, &second);
            assert_eq!(connection.last_insert_rowid(), 2);
            for scalar in 3..200 {
                insert(&connection, &Account::from_private(&[scalar; 32]).unwrap());
            }
        }
        let connection = Connection::open(&file.0).unwrap();
        assert_eq!(integrity(&connection), "ok");
        let sql = "SELECT count(*), (SELECT pubkey FROM account WHERE id = 2) FROM account";
        let (count, public): (i64, [u8; 64]) = connection
            .query_row(sql, [], |row| Ok((row.get(0)?, row.get(1)?)))
            .unwrap();
        assert_eq!((count, &public), (198 + 1, second.public()));
        assert_eq!(&first_account(&connection).1, account().public());
    }

    #[test]
    fn the_bytes_are_those_of_sqlite_itself() {
        let file = File::new("same");
        written_by_sqlite(&file);
        let mut expected = std::fs::read(&file.0).unwrap();
        let written = bytes();
        assert_eq!(written.len(), 3 * 4096);
        assert_eq!(expected.len(), written.len());
        // Ignore the version of SQLite that last wrote the file.
        expected[96..100].copy_from_slice(&written[96..100]);
        assert_eq!(expected[..100], written[..100], "header");
        assert_eq!(expected[4096..], written[4096..], "tables");
        // Compare page 1 except for its free space, where SQLite leaves stale data.
        let start = usize::from(u16::from_be_bytes([written[105], written[106]]));
        let pointers_end = 100 + 8 + 2 * 2;
        assert_eq!(expected[100..pointers_end], written[100..pointers_end]);
        assert_eq!(expected[start..4096], written[start..4096], "schema");
    }

    #[test]
    fn vector_kms_db_schema() {
        let schema = vector("kms_db_schema");
        let file = File::new("schema");
        std::fs::write(&file.0, bytes()).unwrap();
        let connection = Connection::open(&file.0).unwrap();
        let sql = "SELECT group_concat(name) FROM sqlite_schema";
        let names: String = connection.query_row(sql, [], |row| row.get(0)).unwrap();
        assert_eq!(names, "config,account");
        for table in names.split(',') {
            let mut statement = connection
                .prepare("SELECT name, type FROM pragma_table_info(?1)")
                .unwrap();
            let columns: Vec<(String, String)> = statement
                .query_map([table], |row| Ok((row.get(0)?, row.get(1)?)))
                .unwrap()
                .map(Result::unwrap)
                .collect();
            let expected = schema[table].as_array().unwrap();
            assert_eq!(columns.len(), expected.len());
            for ((name, kind), expected) in columns.iter().zip(expected) {
                assert_eq!(name, &expected[0]);
                let described = expected[1].as_str().unwrap().to_lowercase();
                assert!(
                    described.starts_with(&kind.to_lowercase()),
                    "{table}.{name}"
                );
            }
        }
    }

    #[test]
    fn vector_kms_create_stdout() {
        let created = vector("kms_create_stdout");
        assert_eq!(KEY_ID_FILE, text(&created, "key_id_file"));
        assert_eq!(KEY_ID_FILE, KEY_ID.to_string());
        assert!(text(&created, "line").starts_with(&format!("key_id:{KEY_ID_FILE},")));
    }
}
