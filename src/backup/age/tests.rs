use std::io::Read as _;
use std::path::Path;

use flate2::read::ZlibDecoder;
use sha2::{Digest as _, Sha256};

use super::*;

/// A published file: what must become of it, how it is opened, and its bytes.
struct Vector {
    expect: String,
    payload: String,
    unlock: Unlock,
    file: Vec<u8>,
}

fn vector(path: &Path) -> Vector {
    let bytes = std::fs::read(path).unwrap();
    let end = bytes.windows(2).position(|it| it == b"\n\n").unwrap();
    let head = std::str::from_utf8(&bytes[..end]).unwrap();
    let all = |key: &str| -> Vec<String> {
        let lines = head.lines().filter_map(|it| it.split_once(": "));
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
        Some(text) if keys.is_empty() => Unlock::Passphrase(Passphrase(text)),
        _ => Unlock::Keys(Identity::list(&keys).unwrap()),
    };
    Vector {
        expect: one("expect"),
        payload: one("payload"),
        unlock,
        file,
    }
}

fn open(file: &[u8], unlock: &Unlock) -> Result<Vec<u8>, AgeError> {
    let mut content = Vec::new();
    decrypt(file, unlock)?.read_to_end(&mut content)?;
    Ok(content)
}

#[test]
fn published_files_open_or_fail_as_they_must() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/age");
    let mut seen = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.to_string_lossy().contains("README") || path.ends_with(".gitattributes") {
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
            | ("header failure", Err(AgeError::Header | AgeError::NotAge | AgeError::Version(_)))
            | ("payload failure", Err(AgeError::Damaged)) => {}
            (expect, opened) => panic!("{name}: {expect}, and it was {opened:?}"),
        }
        seen += 1;
    }
    assert_eq!(seen, 19);
}

/// The example of the specification.
const PRIVATE: &str = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
const PUBLIC: &str = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

#[test]
fn keys_are_those_of_age_keygen() {
    let keys = Identity::list(&format!("# created: today\n\n{PRIVATE}\n")).unwrap();
    let public: Recipient = PUBLIC.parse().unwrap();
    assert_eq!(keys[0].recipient(), public);
    let refused = |text: &str| text.parse::<Recipient>().unwrap_err();
    assert_eq!(refused(PRIVATE), KeyError::Private);
    let mistyped = PUBLIC.replace('z', "x");
    for wrong in ["", "age1", "ssh-ed25519 AAAA", mistyped.as_str()] {
        assert_eq!(refused(wrong), KeyError::Recipient(wrong.to_owned()));
    }
    let mistyped = PRIVATE.replace("GFPQ", "GFPP");
    let said = Identity::list(&mistyped).unwrap_err().to_string();
    assert!(!said.contains("GFP"), "{said}");
}

#[test]
fn what_is_written_is_read_and_any_change_of_it_shows() {
    let key = Identity::list(PRIVATE).unwrap();
    let lock = Lock::Keys(vec![PUBLIC.parse().unwrap()]);
    let unlock = Unlock::Keys(key);
    for length in [0, 1, 65_535, 65_536, 65_537, 200_000] {
        let content: Vec<u8> = (0..length).map(|it: u32| it.to_le_bytes()[0]).collect();
        let mut encryptor = encrypt(Vec::new(), &lock).unwrap();
        // In pieces that fit no chunk.
        for piece in content.chunks(1000) {
            encryptor.write_all(piece).unwrap();
        }
        let file = encryptor.finish().unwrap();
        assert_eq!(open(&file, &unlock).unwrap(), content, "{length}");
        for cut in [file.len() - 1, file.len() / 2, 20] {
            assert!(open(&file[..cut], &unlock).is_err(), "{length}: {cut}");
        }
        let mut changed = file.clone();
        *changed.last_mut().unwrap() ^= 1;
        assert!(open(&changed, &unlock).is_err(), "{length}");
    }
}

#[test]
fn what_does_not_open_a_file_is_told() {
    let keys = Lock::Keys(vec![PUBLIC.parse().unwrap()]);
    let file = encrypt(Vec::new(), &keys).unwrap().finish().unwrap();
    let passphrase = Unlock::Passphrase(Passphrase("x".to_owned()));
    let said = |file: &[u8], unlock| open(file, unlock).unwrap_err().to_string();
    assert_eq!(
        said(&file, &passphrase),
        "is encrypted with a key, not with a passphrase"
    );
    for other in [&b""[..], b"PK\x03\x04", b"apiVersion: v1\nkind: List\n"] {
        assert!(said(other, &passphrase).starts_with("is not a backup"));
    }
}
