use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use age::{Callbacks, NoCallbacks};
use flate2::read::ZlibDecoder;
use sha2::{Digest as _, Sha256};

use super::*;

pub(super) const PRIVATE: &str =
    "AGE-SECRET-KEY-1KLHQNM0Q3NAF3F7UQH36WCQHWY7D070A5HJ3NXJ5HVK9N5N4URESTAKSRJ";
pub(super) const PUBLIC: &str = "age14psj54ak3fq42hfvatn6hmzv7tch54snhfm0f78swgsxkfflfg8swl55qv";
/// The passphrase of the fixture `ssh/encrypted`.
pub(super) const PASSPHRASE: &str = "correct horse";

/// Answers every passphrase prompt with the same text, and records the questions.
#[derive(Clone)]
pub(super) struct Typist {
    answer: &'static str,
    questions: Arc<Mutex<Vec<String>>>,
}

impl Typist {
    pub(super) fn new(answer: &'static str) -> Self {
        let questions = Arc::default();
        Self { answer, questions }
    }

    fn questions(&self) -> Vec<String> {
        self.questions.lock().unwrap().clone()
    }
}

impl Callbacks for Typist {
    fn display_message(&self, _: &str) {}

    fn confirm(&self, _: &str, _: &str, _: Option<&str>) -> Option<bool> {
        None
    }

    fn request_public_string(&self, _: &str) -> Option<String> {
        None
    }

    fn request_passphrase(&self, question: &str) -> Option<SecretString> {
        self.questions.lock().unwrap().push(question.to_owned());
        Some(self.answer.into())
    }
}

pub(super) fn fixture(name: &str) -> PathBuf {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fixtures");
    fixtures.join(name)
}

pub(super) fn ssh_key(name: &str) -> String {
    std::fs::read_to_string(fixture("ssh").join(name)).unwrap()
}

pub(super) fn lock(recipients: &str) -> Lock {
    Lock::Keys(parse_recipients(recipients, &NoCallbacks).unwrap())
}

pub(super) fn unlock(identities: impl AsRef<[u8]>, prompts: &impl Callbacks) -> Unlock {
    Unlock::keys(parse_identities(identities.as_ref(), "key", prompts).unwrap())
}

pub(super) fn seal(content: &[u8], lock: &Lock, armor: bool) -> Vec<u8> {
    let mut encryptor = encrypt(Vec::new(), lock, armor).unwrap();
    // Write 1000 bytes at a time, so that the writes do not align with the encrypted chunks.
    for piece in content.chunks(1000) {
        encryptor.write_all(piece).unwrap();
    }
    encryptor.finish().unwrap()
}

pub(super) fn open(file: &[u8], unlock: &Unlock) -> Result<Vec<u8>, AgeError> {
    let mut content = Vec::new();
    decrypt(file, unlock)?.read_to_end(&mut content)?;
    Ok(content)
}

/// A published test vector.
struct Vector {
    expect: String,
    payload: String,
    unlock: Unlock,
    file: Vec<u8>,
}

fn vector(path: &Path) -> Vector {
    let bytes = std::fs::read(path).unwrap();
    let end = bytes.windows(2).position(|pair| pair == b"\n\n").unwrap();
    let head = std::str::from_utf8(&bytes[..end]).unwrap();
    let all = |key: &str| -> Vec<String> {
        let lines = head.lines().filter_map(|line| line.split_once(": "));
        let found = lines.filter(|(name, _)| *name == key);
        found.map(|(_, value)| value.to_owned()).collect()
    };
    let one = |key: &str| all(key).pop().unwrap_or_default();
    let mut file = bytes[end + 2..].to_vec();
    if one("compressed") == "zlib" {
        let packed = std::mem::take(&mut file);
        ZlibDecoder::new(&packed[..])
            .read_to_end(&mut file)
            .unwrap();
    }
    let keys = all("identity").join("\n");
    let unlock = match all("passphrase").pop() {
        Some(text) if keys.is_empty() => Unlock::passphrase(text.into()),
        _ => unlock(keys, &NoCallbacks),
    };
    Vector {
        expect: one("expect"),
        payload: one("payload"),
        unlock,
        file,
    }
}

#[test]
fn published_vectors_have_the_expected_result() {
    let mut seen = 0;
    for entry in std::fs::read_dir(fixture("age")).unwrap() {
        let path = entry.unwrap().path();
        if path.ends_with("README.md") || path.ends_with(".gitattributes") {
            continue;
        }
        let name = path.display();
        let vector = vector(&path);
        let opened = open(&vector.file, &vector.unlock);
        match (vector.expect.as_str(), opened) {
            ("success", Ok(content)) => {
                assert_eq!(hex::encode(Sha256::digest(content)), vector.payload);
            }
            ("no match", Err(AgeError::WrongKey | AgeError::WrongPassphrase))
            | ("HMAC failure", Err(AgeError::Header))
            | (
                "header failure",
                Err(
                    AgeError::Header
                    | AgeError::NotAge
                    | AgeError::Version(_)
                    | AgeError::WorkFactor(23),
                ),
            )
            | ("payload failure" | "armor failure", Err(AgeError::Damaged)) => {}
            (expect, opened) => panic!("{name}: expected {expect}, got {opened:?}"),
        }
        seen += 1;
    }
    assert_eq!(seen, 28);
}

#[test]
fn native_keys_are_parsed_in_either_case() {
    let file = seal(b"x", &lock(&PUBLIC.to_uppercase()), false);
    for key in [PRIVATE.to_owned(), PRIVATE.to_lowercase()] {
        let keys = unlock(format!("# created: today\n\n {key} \r\n"), &NoCallbacks);
        assert_eq!(open(&file, &keys).unwrap(), b"x");
    }
    let identity = age::pq::Identity::generate();
    let public = identity.to_public().to_string();
    let keys = unlock(identity.to_string().expose_secret(), &NoCallbacks);
    assert_eq!(
        open(&seal(b"x", &lock(&public), false), &keys).unwrap(),
        b"x"
    );
    let mixed = encrypt(Vec::new(), &lock(&format!("{public}\n{PUBLIC}")), false);
    let message = mixed.err().unwrap().to_string();
    assert!(message.contains("postquantum"), "{message}");
}

#[test]
fn invalid_keys_are_refused_without_quoting_secrets() {
    let refused = |text: &str| parse_recipient(text, &NoCallbacks).err().unwrap();
    let commented = format!("# created: today\n{PRIVATE}");
    let plugin = "AGE-PLUGIN-TEST-1M7420Z";
    for private in [PRIVATE, &commented, plugin, &ssh_key("ed25519")] {
        assert_eq!(refused(private), KeyError::Private);
    }
    let mistyped = PUBLIC.replace('z', "x");
    let low_order = "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z";
    for wrong in ["", "age1", "ssh-ed25519 AAAA", &mistyped, low_order] {
        assert_eq!(refused(wrong), KeyError::Recipient(wrong.to_owned()));
    }
    assert_eq!(refused(&ssh_key("ecdsa.pub")), KeyError::SshType);
    let missing = KeyError::MissingPlugin("test".to_owned());
    assert_eq!(refused("age1test1dzqdan"), missing);
    let in_file = parse_recipients("\na passphrase", &NoCallbacks);
    assert_eq!(in_file.err(), Some(KeyError::RecipientLine(2)));

    let refused = |text: &[u8]| parse_identities(text, "key", &NoCallbacks).err().unwrap();
    let message = refused(PRIVATE.replace("KLHQ", "KLHP").as_bytes()).to_string();
    assert!(!message.contains("GFP"), "{message}");
    assert_eq!(refused(plugin.as_bytes()), missing);
    assert_eq!(refused(ssh_key("ecdsa").as_bytes()), KeyError::SshType);
    assert_eq!(
        refused(&ssh_key("rsa").as_bytes()[..200]),
        KeyError::SshFormat
    );
    let backup = seal(b"", &lock(PUBLIC), false);
    assert_eq!(refused(&backup), KeyError::EncryptedIdentity);
}

#[test]
fn content_round_trips_and_any_change_is_detected() {
    let (lock, unlock) = (lock(PUBLIC), || unlock(PRIVATE, &NoCallbacks));
    for length in [0, 1, 65_535, 65_536, 65_537, 200_000] {
        let content: Vec<u8> = (0..length).map(|n: u32| n.to_le_bytes()[0]).collect();
        let file = seal(&content, &lock, false);
        assert_eq!(open(&file, &unlock()).unwrap(), content, "{length}");
        for cut in [file.len() - 1, file.len() / 2, 20] {
            assert!(open(&file[..cut], &unlock()).is_err(), "{length}: {cut}");
        }
        let mut changed = file.clone();
        *changed.last_mut().unwrap() ^= 1;
        assert!(open(&changed, &unlock()).is_err(), "{length}");

        let text = seal(&content, &lock, true);
        assert!(text.is_ascii() && text.starts_with(input::ARMOR));
        assert_eq!(open(&text, &unlock()).unwrap(), content, "{length}");
        assert!(
            open(&text[..text.len() / 2], &unlock()).is_err(),
            "{length}"
        );
    }
}

#[test]
fn ssh_keys_decrypt_and_ask_for_a_passphrase_only_once() {
    let names = ["ed25519", "rsa", "encrypted"];
    let recipients = names.map(|name| ssh_key(&format!("{name}.pub"))).concat();
    let file = seal(b"x", &lock(&recipients), false);
    let typist = Typist::new(PASSPHRASE);
    for name in names {
        let keys = unlock(ssh_key(name), &typist);
        for _ in 0..2 {
            assert_eq!(open(&file, &keys).unwrap(), b"x", "{name}");
        }
    }
    let other = seal(b"x", &lock(&ssh_key("ed25519.pub")), false);
    let unmatched = open(&other, &unlock(ssh_key("encrypted"), &typist));
    assert!(matches!(unmatched, Err(AgeError::WrongKey)));
    assert_eq!(typist.questions(), ["Passphrase for the SSH key key"]);

    let wrong = unlock(ssh_key("encrypted"), &Typist::new("wrong"));
    for keys in [wrong, unlock(ssh_key("encrypted"), &NoCallbacks)] {
        let result = open(&file, &keys);
        assert!(matches!(result, Err(AgeError::WrongKeyPassphrase)));
    }
}

#[test]
fn an_identity_file_can_have_a_passphrase() {
    let mut recipient = age::scrypt::Recipient::new(PASSPHRASE.into());
    recipient.set_work_factor(4);
    let key_file = seal(
        PRIVATE.as_bytes(),
        &Lock::Keys(vec![Box::new(recipient)]),
        true,
    );
    let file = seal(b"x", &lock(PUBLIC), false);
    let keys = unlock(&key_file, &Typist::new(PASSPHRASE));
    assert_eq!(open(&file, &keys).unwrap(), b"x");
    let result = open(&file, &unlock(&key_file, &Typist::new("wrong")));
    assert!(matches!(result, Err(AgeError::WrongKeyPassphrase)));
}

#[test]
fn the_header_and_armor_lines_are_bounded() {
    let keys = unlock(PRIVATE, &NoCallbacks);
    let with_stanzas = |count: usize| {
        let (stanzas, mac) = ("-> a\n\n".repeat(count), "A".repeat(43));
        let file = format!("age-encryption.org/v1\n{stanzas}--- {mac}\n{:32}", "");
        open(file.as_bytes(), &keys)
    };
    // Check that a header of almost 1 MiB is parsed. A parser with quadratic run time would need hours for it.
    assert!(matches!(with_stanzas(174_000), Err(AgeError::WrongKey)));
    assert!(matches!(with_stanzas(175_000), Err(AgeError::Header)));
    let endless = input::ARMOR.chain(&b"\n"[..]).chain(io::repeat(b'A'));
    assert!(matches!(decrypt(endless, &keys), Err(AgeError::Damaged)));
}

#[test]
fn errors_name_what_the_file_needs() {
    let passphrase = Unlock::passphrase("x".into());
    let message = |file: &[u8]| open(file, &passphrase).unwrap_err().to_string();
    assert_eq!(
        message(&seal(b"", &lock(PUBLIC), false)),
        "is encrypted with a key, not with a passphrase"
    );
    for other in [&b""[..], b"PK\x03\x04", b"apiVersion: v1\nkind: List\n"] {
        assert!(message(other).starts_with("is not a backup"));
    }
}

#[test]
fn a_passphrase_that_was_saved_with_a_byte_order_mark_opens_without_it() {
    let mut recipient = age::scrypt::Recipient::new("\u{feff}rye".into());
    recipient.set_work_factor(2);
    let sealed = age::encrypt(&recipient, b"keys").unwrap();
    let open = |passphrase: &str| age::decrypt(&Unlock::passphrase(passphrase.into()), &sealed);
    assert_eq!(open("rye").unwrap(), b"keys");
    assert!(matches!(open("oats"), Err(DecryptError::DecryptionFailed)));
}
