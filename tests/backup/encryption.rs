//! Tests backup encryption through the command line: SSH keys, ASCII armor, age plugins and the passphrase prompt.

use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;

use super::operator::Operator;
use super::plane::plane;
use super::{PRIVATE, keys};
use crate::support::launcher;
use chain_rehearsal::TextAssertions as _;

/// An age plugin that stores the file key unencrypted and logs its calls. It fails while `$HOME/unplugged` exists.
const PLUGIN: &str = r#"#!/bin/sh
echo "$1" >>"$HOME/plugin-calls"
while read -r line; do
	case $line in
	"-> wrap-file-key" | "-> recipient-stanza 0 test") read -r key ;;
	"-> done") read -r _; break ;;
	esac
done
send() { printf -- '-> %s\n%s\n' "$1" "$2"; read -r _; read -r _; }
encode() { printf %s "$1" | base64 | tr -d =; }
if [ -e "$HOME/unplugged" ]; then
	send "error internal" "$(encode 'no token found')"
elif [ "$1" = --age-plugin=recipient-v1 ]; then
	send "recipient-stanza 0 test" "$key"
else
	send msg "$(encode 'touch the token')"
	send "file-key 0" "$key"
fi
printf -- '-> done\n\n'
"#;

#[tokio::test(flavor = "multi_thread")]
async fn an_armored_backup_opens_with_an_ssh_key_or_a_plugin() {
    let user = Operator::new(plane(), "recipients").await;
    let home = user.home.path();
    for name in ["ed25519", "ed25519.pub", "encrypted", "encrypted.pub"] {
        std::fs::copy(format!("tests/fixtures/ssh/{name}"), home.join(name)).unwrap();
    }
    user.write_file("token", "AGE-PLUGIN-TEST-1M7420Z\n");
    user.write_file("age-plugin-test", PLUGIN);
    let executable = std::fs::Permissions::from_mode(0o755);
    std::fs::set_permissions(home.join("age-plugin-test"), executable).unwrap();
    let with_plugin = |line: &str, code: i32| {
        let path = format!("{}:{}", home.display(), std::env::var("PATH").unwrap());
        let result = user.command(line).env("PATH", path).assert().code(code);
        String::from_utf8_lossy(&result.get_output().stderr).into_owned()
    };
    user.run("create demo --nodes 1 --expose-type ClusterIP");
    let saved = keys(&user).await;

    let backup = "backup demo -o demo.age --volumes none --armor -R ed25519.pub -R encrypted.pub -r age1test1dzqdan";
    let stderr = user.fails(backup);
    stderr.assert_contains("age-plugin-test, which is not in PATH");
    with_plugin(backup, 0);
    let text = std::fs::read_to_string(home.join("demo.age")).unwrap();
    assert!(text.starts_with("-----BEGIN AGE ENCRYPTED FILE-----\n"));
    user.run("delete demo -y --purge");

    // Pass the wrong chain name. The command checks the name only after it has decrypted the whole file, so this error shows that
    // decryption worked.
    let stderr = user.fails("restore demo.age -i ed25519 --chain other");
    stderr.assert_contains("is a backup of chain `demo`");
    let stderr = user.fails("restore demo.age -i encrypted");
    stderr.assert_contains("standard input is not a terminal");

    let stderr = with_plugin("restore demo.age -i token", 0);
    stderr.assert_contains("touch the token");
    assert_eq!(keys(&user).await, saved);
    assert_eq!(
        std::fs::read_to_string(home.join("plugin-calls")).unwrap(),
        "--age-plugin=recipient-v1\n--age-plugin=identity-v1\n"
    );

    user.write_file("unplugged", "");
    for line in [backup, "restore demo.age -i token"] {
        let stderr = with_plugin(line, 1);
        stderr.assert_contains("no token found");
    }
    let stderr = user.fails(&format!("backup demo -o demo.age -r {PRIVATE}"));
    stderr.assert_lacks(PRIVATE);
}

#[test]
#[ignore = "needs the program script (util-linux); run make test-age"]
fn the_prompt_hides_the_passphrase_and_restores_the_terminal() {
    let home = tempfile::tempdir().unwrap();
    let vector = std::fs::read("tests/fixtures/age/scrypt").unwrap();
    let start = vector.windows(2).position(|pair| pair == b"\n\n").unwrap();
    std::fs::write(home.path().join("file.age"), &vector[start + 2..]).unwrap();
    let session = r#"stty -g; "$PROGRAM" restore file.age; echo "exit code $?"; stty -g"#;
    for (typed, expected) in [
        ("password\r", "does not contain a chain backup"),
        ("password\x03", "exit code 130"),
    ] {
        let mut child = launcher::process("script", home.path())
            .args(["-qec", session, "/dev/null"])
            .current_dir(home.path())
            .env("PROGRAM", launcher::PROGRAM)
            .env("SHELL", "/bin/sh")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut keyboard = child.stdin.take().unwrap();
        let mut screen = child.stdout.take().unwrap();
        let (mut shown, mut byte) = (String::new(), [0]);
        while !shown.ends_with("Backup passphrase: ") {
            screen.read_exact(&mut byte).unwrap();
            shown.push(byte[0].into());
        }
        // Wait before typing, because the command turns off terminal echo shortly after it prints the prompt.
        std::thread::sleep(std::time::Duration::from_millis(500));
        keyboard.write_all(typed.as_bytes()).unwrap();
        screen.read_to_string(&mut shown).unwrap();
        assert!(child.wait().unwrap().success(), "{shown}");
        shown.assert_contains(expected);
        shown.assert_lacks("password");
        assert_eq!(shown.lines().next(), shown.lines().last(), "{shown}");
    }
}
