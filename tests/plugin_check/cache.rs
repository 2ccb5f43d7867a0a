//! Compiled plugins are cached for the next command. If the cache is unusable, plugins still work and the command prints one hint.

use std::path::PathBuf;

use super::*;
use chain_rehearsal::TextAssertions as _;

/// A home directory that contains a third-party plugin.
struct User(tempfile::TempDir);

impl User {
    fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join("good.wasm"), hostile_component("good")).unwrap();
        Self(home)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Returns a command that compiles the plugin and calls it.
    fn command(&self) -> Command {
        let mut command = command(&["plugin", "check", "good.wasm"], self.0.path());
        command.env_remove("KUBECTL_CHAIN_CACHE");
        command
    }

    /// Lists the files in this user's cache.
    fn cached(&self) -> Vec<PathBuf> {
        std::fs::read_dir(self.path(".cache/kubectl-chain/plugins"))
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect()
    }
}

/// Runs a command, asserts that the plugin worked, and returns the note about the cache. The check itself fails, because the plugin's
/// stack is missing.
fn note(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let out = String::from_utf8_lossy(&output.stdout);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        out.contains("plugin/hostile describe passed"),
        "{out}\n{said}"
    );
    assert!(said.matches("plugin cache:").count() <= 1, "{said}");
    let at = said.find("plugin cache:");
    at.map_or_else(String::new, |at| said[at..].to_owned())
}

#[test]
fn a_damaged_file_is_made_again() {
    let user = User::new();
    assert_eq!(note(&mut user.command()), "");
    let files = user.cached();
    assert_eq!(files.len(), 1, "{files:?}");
    let whole = std::fs::read(&files[0]).unwrap();
    let mut hole = whole.clone();
    hole[whole.len() / 4..whole.len() / 2].fill(0);
    let half = whole[..whole.len() / 2].to_vec();
    for damaged in [hole, half, b"garbage".to_vec(), Vec::new()] {
        std::fs::write(&files[0], damaged).unwrap();
        assert_eq!(note(&mut user.command()), "");
        assert_eq!(user.cached(), files);
        assert_eq!(std::fs::read(&files[0]).unwrap().len(), whole.len());
    }
}

#[test]
fn several_commands_at_once_share_one_file() {
    let user = User::new();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_eq!(note(&mut user.command()), ""));
        }
    });
    assert_eq!(user.cached().len(), 1);
}

#[test]
fn who_has_no_cache_is_told_why_unless_none_is_wanted() {
    let user = User::new();
    // Create a regular file at the path of the cache directory. Then nobody can create that directory, not even root.
    std::fs::write(user.path(".cache"), "").unwrap();
    let said = note(&mut user.command());
    let folder = user.path(".cache/kubectl-chain/plugins");
    said.assert_contains(folder.to_str().unwrap());
    said.assert_contains("Not a directory");
    said.assert_contains("hint: set KUBECTL_CHAIN_CACHE to");

    let own = user.path("own");
    assert_eq!(note(user.command().env("KUBECTL_CHAIN_CACHE", &own)), "");
    assert_eq!(std::fs::read_dir(own.join("plugins")).unwrap().count(), 1);
    assert_eq!(note(user.command().env("KUBECTL_CHAIN_CACHE", "")), "");
    // Test without a home directory, which is common for a user in a container.
    assert_eq!(note(user.command().env_remove("HOME")), "");
    assert_eq!(note(user.command().env("HOME", "/no/such/home")), "");
}

#[cfg(unix)]
#[test]
fn without_space_nothing_is_left_behind() {
    let user = User::new();
    // Limit files to a few kilobytes, so that writes fail as they do on a full disk.
    let limited = "trap '' XFSZ; ulimit -f 8; exec \"$0\" plugin check good.wasm";
    let mut command = Command::from(launcher::process("sh", user.0.path()));
    command
        .args(["-c", limited, launcher::PROGRAM])
        .env_remove("KUBECTL_CHAIN_CACHE")
        .current_dir(user.0.path());
    let said = note(&mut command);
    said.assert_contains("File too large");
    assert!(user.cached().is_empty(), "{:?}", user.cached());
}
