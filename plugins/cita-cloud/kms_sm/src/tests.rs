//! Checks that `SQLite` can read `kms.db`, that the password decrypts it, and that invalid passwords are rejected.

use super::*;
use chain_plugin_sdk::serde_json::{Value, from_str, json};
use chain_plugin_sdk::{Delivery, Item, Source, Subject, Target, TestHost};
use cita_cloud_formats::kms::{Generation, Password};
use cita_cloud_formats::kms_db;
use cita_cloud_service::fixture;
use cita_cloud_service::kms::ADMIN_KEY;

fn subject(id: &str, kind: &str) -> Subject {
    Subject {
        parent: Some("chain".to_owned()),
        namespace: "default".to_owned(),
        ..fixture::subject(id, kind, "")
    }
}

fn kms() -> Kms {
    kms_of("v4.0.0")
}

fn kms_of(release: &str) -> Kms {
    Kms::open(fixture::topology(
        "c",
        "cita-cloud",
        release,
        vec![
            subject("node/node0", "node"),
            subject("account/super-admin", "account"),
        ],
    ))
    .unwrap()
}

fn provision(id: &str, options: &Value, host: &TestHost) -> Result<Provisioned, Diagnostics> {
    let call = TestHost::call(id, "kms", options, &[]);
    kms().provision(&host.at(&call))
}

fn item<'a>(items: &'a [Item], name: &str) -> &'a Item {
    items.iter().find(|item| item.name == name).unwrap()
}

#[test]
fn the_database_is_sqlite_and_the_password_opens_it() {
    let options = json!({"password": "123456\n"});
    let born = provision("node/node0", &options, &TestHost::new()).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("kms.db");
    std::fs::write(&path, &item(&born.keep, "kms.db").bytes).unwrap();
    let db = rusqlite::Connection::open(path).unwrap();
    let sound: String = db
        .query_row("PRAGMA integrity_check", [], |row| row.get(0))
        .unwrap();
    assert_eq!(sound, "ok");
    let (public, encrypted): (Vec<u8>, Vec<u8>) = db
        .query_row(
            "SELECT pubkey, privkey FROM account WHERE id = 1",
            [],
            |row| Ok((row.get(0)?, row.get(1)?)),
        )
        .unwrap();
    let password = Password::parse("123456").unwrap();
    let (public, encrypted): ([u8; 64], [u8; 32]) =
        (public.try_into().unwrap(), encrypted.try_into().unwrap());
    assert!(password.opens(Generation::V4, &encrypted, &public));
    assert_eq!(item(&born.keep, "key_file").bytes, b"123456");
    let facts: Value = from_str(&born.facts).unwrap();
    assert_eq!(
        facts["address"],
        cita_cloud_formats::address::Address::of_sm2_public_key(&public).to_string()
    );
}

#[test]
fn what_is_secret_is_marked_so_and_files_have_no_newline() {
    let born = provision("node/node0", &json!({}), &TestHost::new()).unwrap();
    let secret: Vec<(&str, bool)> = born
        .keep
        .iter()
        .map(|stored| (stored.name.as_str(), stored.secret))
        .collect();
    assert_eq!(
        secret,
        [
            ("kms.db", true),
            ("key_file", true),
            ("key_id", false),
            ("node_address", false)
        ]
    );
    assert_eq!(item(&born.keep, "key_id").bytes, b"1");
    assert_eq!(item(&born.keep, "node_address").bytes.len(), 42);
    assert_eq!(
        item(&born.keep, "key_file").bytes.len(),
        48,
        "a strong password of its own"
    );
}

#[test]
fn passwords_that_would_not_do_are_refused_at_their_place() {
    for (password, said) in [
        ("", "empty"),
        (" \n", "empty"),
        (" 123456", "begins with whitespace"),
    ] {
        let options = json!({"password": password});
        let refused = provision("node/node0", &options, &TestHost::new()).unwrap_err();
        assert_eq!(refused[0].path, "/password");
        assert!(refused[0].message.contains(said), "{}", refused[0].message);
    }
}

#[test]
fn an_account_is_born_once_and_has_no_port() {
    let id = "account/super-admin";
    let born = provision(id, &json!({}), &TestHost::new()).unwrap();
    let facts: Value = from_str(&born.facts).unwrap();
    assert_eq!(
        (facts["keyId"].as_u64(), facts.get("grpcPort")),
        (Some(1), None)
    );
    let public: Vec<Item> = born
        .keep
        .iter()
        .filter(|item| !item.secret)
        .cloned()
        .collect();
    let host = TestHost::new().kept(id, "kms", &public);
    let again = provision(id, &json!({"password": "ignored"}), &host).unwrap();
    assert_eq!((again.keep.len(), again.facts), (0, born.facts));
}

#[test]
fn a_host_without_entropy_makes_no_weak_password() {
    struct Dry;
    impl chain_plugin_sdk::Host for Dry {
        fn log(&self, _: chain_plugin_sdk::LogLevel, _: &str) {}
        fn entropy(&self, _: u32) -> Vec<u8> {
            Vec::new()
        }
        fn facts(&self, _: &str, _: &str) -> Vec<(String, String)> {
            Vec::new()
        }
        fn kept(&self, _: &chain_plugin_sdk::Ref) -> Option<Vec<u8>> {
            None
        }
        fn state(&self, _: &str) -> Option<String> {
            None
        }
    }
    let call = TestHost::call("node/node0", "kms", &json!({}), &[]);
    assert!(
        kms()
            .provision(&CallContext {
                call: &call,
                host: &Dry
            })
            .is_err()
    );
}

#[test]
fn the_database_is_copied_once_and_the_password_is_mounted() {
    let host = TestHost::new();
    let call = TestHost::call("node/node0", "kms", &json!({}), &[]);
    let rendered = kms().render(&host.at(&call)).unwrap();
    let delivery = |path: &str| {
        let target = Target::Path(path.to_owned());
        let binding = rendered
            .bindings
            .iter()
            .find(|candidate| candidate.target == target)
            .unwrap();
        let Source::File(of) = &binding.source else {
            panic!("a volume")
        };
        (of.name.clone(), binding.delivery)
    };
    assert_eq!(
        delivery("/data/kms.db"),
        ("kms.db".to_owned(), Delivery::SeedOnce)
    );
    assert_eq!(
        delivery("/kms/key_file"),
        ("key_file".to_owned(), Delivery::Mounted)
    );
    assert!(
        rendered.fragments[0]
            .body
            .contains(r#""--file","kms.db","--private","kms.db""#)
    );
}

#[test]
fn its_log_does_not_show_what_its_password_is_derived_to() {
    let level = Kms::descriptor().options["properties"]["logLevel"]["default"].clone();
    assert_eq!(level, "warn");
}

#[test]
fn each_release_opens_its_own_databases_and_only_the_later_one_keeps_the_admins_key() {
    let host = TestHost::new();
    for (release, own, other) in [
        ("v4.0.0", Generation::V4, Generation::V5),
        ("v5.0.0", Generation::V5, Generation::V4),
    ] {
        let call = TestHost::call("account/super-admin", "kms", &json!({}), &[]);
        let born = kms_of(release).provision(&host.at(&call)).unwrap();
        let database = &item(&born.keep, "kms.db").bytes;
        let password = String::from_utf8(item(&born.keep, "key_file").bytes.clone()).unwrap();
        let password = Password::parse(&password).unwrap();
        let open = |generation| kms_db::open(database, Family::Sm, &password, generation, 1);
        let private = open(own).unwrap();
        assert_eq!(open(other).unwrap_err(), kms_db::KmsDbError::Generation);
        let key = born.keep.iter().find(|stored| stored.name == ADMIN_KEY);
        let expected = (release == "v5.0.0").then(|| {
            let digits = private.iter().map(|byte| format!("{byte:02x}"));
            digits.collect::<String>().into_bytes()
        });
        assert_eq!(key.map(|stored| stored.bytes.clone()), expected);
    }
}

#[test]
fn an_account_that_is_there_already_is_taken_as_it_is_or_refused_with_its_reason() {
    let encoded = |bytes: &[u8]| {
        let alphabet = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        let bits = bytes
            .iter()
            .flat_map(|byte| (0..8).rev().map(move |at| (byte >> at) & 1));
        let bits: Vec<u8> = bits.collect();
        let of = |six: &[u8]| {
            six.iter()
                .fold(0, |all, bit| (all << 1) | usize::from(*bit))
        };
        let digits = bits.chunks(6).map(|six| {
            let value = of(six) << (6 - six.len());
            char::from(alphabet[value])
        });
        digits.collect::<String>()
    };
    let born = provision("node/node0", &json!({"password": "own"}), &TestHost::new()).unwrap();
    let database = encoded(&item(&born.keep, "kms.db").bytes);
    let taken = |release: &str, password: Option<&str>| {
        let options = json!({"database": database, "password": password});
        let call = TestHost::call("node/node1", "kms", &options, &[]);
        kms_of(release).provision(&TestHost::new().at(&call))
    };
    let again = taken("v4.0.0", Some("own")).unwrap();
    assert_eq!(again.facts, born.facts);
    let bytes = |all: &[Item]| item(all, "kms.db").bytes.clone();
    assert_eq!(bytes(&again.keep), bytes(&born.keep));
    for (release, password, path, why) in [
        ("v5.0.0", Some("own"), "/database", "another release"),
        ("v4.0.0", Some("other"), "/database", "does not open"),
        ("v4.0.0", None, "/password", "requires its password"),
    ] {
        let fault = taken(release, password).unwrap_err().remove(0);
        assert_eq!(fault.path, path);
        assert!(fault.message.contains(why), "{}", fault.message);
    }
}
