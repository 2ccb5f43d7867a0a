//! Exchanges files with the program `age` in both directions.

use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use super::tests::{PASSPHRASE, PRIVATE, PUBLIC, Typist, lock, open, seal, ssh_key, unlock};
use super::{Lock, Unlock};

/// Runs `age` on a pseudo-terminal, because it reads passphrases only from a terminal, and answers its prompts.
fn run_age(folder: &Path, arguments: &str) {
    let mut child = Command::new("script")
        .args(["-qec", &format!("age {arguments}"), "/dev/null"])
        .current_dir(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut keyboard, mut screen) = (child.stdin.take().unwrap(), child.stdout.take().unwrap());
    let (mut shown, mut answered, mut buffer) = (String::new(), 0, [0; 1024]);
    while let length @ 1.. = screen.read(&mut buffer).unwrap() {
        shown.push_str(&String::from_utf8_lossy(&buffer[..length]));
        let prompts = ["Enter passphrase", "Confirm passphrase"];
        let asked: usize = prompts.iter().map(|text| shown.matches(text).count()).sum();
        if asked > answered {
            answered = asked;
            writeln!(keyboard, "{PASSPHRASE}").unwrap();
        }
    }
    assert!(child.wait().unwrap().success(), "age {arguments}: {shown}");
}

/// Encrypts a file with our code and decrypts it with the program `age`. Then tests the opposite direction. Covers both the binary
/// and the ASCII-armored format.
fn exchange(folder: &Path, lock: &Lock, unlock: impl Fn() -> Unlock, flags: [&str; 2]) {
    let [encrypt_flags, decrypt_flags] = flags;
    let content: Vec<u8> = (0..50_000_u32).flat_map(u32::to_le_bytes).collect();
    let read = |name: &str| std::fs::read(folder.join(name)).unwrap();
    for armor in ["", "--armor"] {
        let ours = seal(&content, lock, !armor.is_empty());
        std::fs::write(folder.join("ours"), ours).unwrap();
        run_age(folder, &format!("-d {decrypt_flags} -o plain ours"));
        assert!(read("plain") == content, "{flags:?} {armor}");
        run_age(folder, &format!("{encrypt_flags} {armor} -o theirs plain"));
        let decrypted = open(&read("theirs"), &unlock()).unwrap();
        assert!(decrypted == content, "{flags:?} {armor}");
        std::fs::remove_file(folder.join("plain")).unwrap();
    }
}

#[test]
#[ignore = "needs the programs age and script (util-linux); run make test-age"]
fn the_age_program_reads_our_files_and_we_read_its_files() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let mut pairs = vec![(PUBLIC.to_owned(), PRIVATE.to_owned())];
    for name in ["ed25519", "rsa", "encrypted"] {
        pairs.push((ssh_key(&format!("{name}.pub")), ssh_key(name)));
    }
    for (public, private) in pairs {
        std::fs::write(folder.join("key.pub"), &public).unwrap();
        std::fs::write(folder.join("key"), &private).unwrap();
        let keys = || unlock(&private, &Typist::new(PASSPHRASE));
        exchange(folder, &lock(&public), keys, ["-R key.pub", "-i key"]);
    }
    let passphrase = || Unlock::passphrase(PASSPHRASE.into());
    exchange(
        folder,
        &Lock::Passphrase(PASSPHRASE.into()),
        passphrase,
        ["-p", ""],
    );
}
