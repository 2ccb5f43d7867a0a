//! Tests real-world input files: encodings, multiple documents, folders, and the errors for mistakes.

use std::time::{Duration, Instant};

use super::{Place, objects};
use chain_rehearsal::TextAssertions as _;

const CHAIN: &str = "\
# Das Netz der Mühle
metadata:
  name: mill
spec:
  nodes:
    - name: east
    - name: west
";

const CRYPTO: &str = "\
OrdererOrgs:
  - Name: Kiln
    Domain: kiln.example
    Specs:
      - Hostname: orderer0
PeerOrgs:
  - Name: Brick
    Domain: brick.example
    Template:
      Count: 3
";

const CHANNELS: &str = "\
Profiles:
  Yard:
    Capabilities: {V2_0: true}
    Orderer:
      <<: *ordering
      Organizations: [*kiln]
    Application:
      Capabilities: {V2_0: true}
      Organizations: *brick
Organizations:
  - &kiln {Name: KilnMSP, ID: KilnMSP, MSPDir: crypto-config/ordererOrganizations/kiln.example/msp}
  - &brick {Name: BrickMSP, ID: BrickMSP, MSPDir: crypto-config/peerOrganizations/brick.example/msp}
Orderer: &ordering
  OrdererType: etcdraft
  BatchTimeout: 3s
";

impl Place {
    fn save(&self, name: &str, bytes: impl AsRef<[u8]>) {
        std::fs::write(self.path().join(name), bytes).unwrap();
    }

    fn spec(&self, files: &str) -> String {
        self.run(&format!("create {files} --dry-run=client -o spec"))
    }

    /// Runs `convert` and `create` on an invalid file, and returns their error messages.
    fn all_refuse(&self, file: &str) -> Vec<String> {
        let create = format!("create -f {file} --dry-run=client -o name");
        let lines = [format!("convert {file}"), create];
        lines.iter().map(|line| self.refused(line, 1)).collect()
    }
}

fn utf16(text: &str, little: bool) -> Vec<u8> {
    let units = [0xfeff].into_iter().chain(text.encode_utf16());
    let bytes = |unit: u16| {
        if little {
            unit.to_le_bytes()
        } else {
            unit.to_be_bytes()
        }
    };
    units.flat_map(bytes).collect()
}

#[test]
fn a_file_is_the_same_however_an_editor_saves_it() {
    let place = Place::new();
    place.save("plain.yaml", CHAIN);
    let wanted = place.spec("-f plain.yaml");
    wanted.assert_contains("name: east");
    let nested = CHAIN.replace("    - name", "\u{a0}\u{a0}\u{a0}\u{a0}-\u{a0}name");
    let saved: [(&str, Vec<u8>); 9] = [
        ("a byte order mark", format!("\u{feff}{CHAIN}").into()),
        ("UTF-16 of Windows", utf16(CHAIN, true)),
        ("UTF-16 of others", utf16(CHAIN, false)),
        ("line ends of Windows", CHAIN.replace('\n', "\r\n").into()),
        ("line ends of old Macs", CHAIN.replace('\n', "\r").into()),
        (
            "a document that never comes",
            format!("---\n{CHAIN}---\n").into(),
        ),
        ("an end", format!("{CHAIN}...\n# done\n").into()),
        ("spaces that do not break", nested.into()),
        (
            "curly quotes",
            CHAIN.replace("east", "\u{201c}east\u{201d}").into(),
        ),
    ];
    for (how, bytes) in saved {
        place.save("saved.yaml", bytes);
        assert_eq!(place.spec("-f saved.yaml"), wanted, "{how}");
    }
}

#[test]
fn another_encoding_is_refused_with_its_line() {
    let place = Place::new();
    place.save(
        "gbk.yaml",
        b"metadata:\n  name: mill\n  annotations:\n    team: \xb1\xb1\xbe\xa9\n",
    );
    for said in place.all_refuse("gbk.yaml") {
        said.assert_contains("gbk.yaml:4:11: the file is not UTF-8 text");
    }
    place.save(
        "key.der",
        [0x30, 0x82, 0x01, 0x00, 0xff, 0xfe, 0x02, 0x01, 0x00, 0x03],
    );
    let said = place.refused("create -f key.der --dry-run=client", 1);
    said.assert_contains("not UTF-8 text");
}

#[test]
fn files_that_belong_together_are_one_chain() {
    let place = Place::new();
    std::fs::create_dir(place.path().join("net")).unwrap();
    place.save("net/crypto-config.yaml", CRYPTO);
    place.save("net/configtx.yaml", CHANNELS);
    place.save("net/docker-compose.yaml", "services: {web: {image: web}}\n");
    place.save("net/README.md", "# not read\n");
    place.save("both.yaml", format!("{CRYPTO}---\n{CHANNELS}"));
    let wanted = place.spec("-f net/crypto-config.yaml -f net/configtx.yaml");
    for part in ["name: brick", "name: yard", "batchTimeout: 3s"] {
        assert!(wanted.contains(part), "{part}: {wanted}");
    }
    for files in [
        "-f net/configtx.yaml,net/crypto-config.yaml",
        "-f net",
        "-f both.yaml",
        "-f net/c*.yaml",
    ] {
        assert_eq!(place.spec(files), wanted, "{files}");
    }
    let output = place
        .command("create -f - --dry-run=client -o spec")
        .write_stdin(format!("{CRYPTO}---\n{CHANNELS}"))
        .output()
        .unwrap();
    assert_eq!(String::from_utf8(output.stdout).unwrap(), wanted);
    let converted = place.run("convert net");
    assert_eq!(
        place.run("convert -f net/configtx.yaml -f net/crypto-config.yaml"),
        converted
    );
    // Line numbers count from the start of the file, even in its second document.
    let said = place.command("convert both.yaml").output().unwrap().stderr;
    let said = String::from_utf8(said).unwrap();
    let line = CRYPTO.lines().count() + 1 + 2;
    said.assert_contains(&format!("both.yaml line {line}: /Profiles/Yard"));
}

#[test]
fn several_chains_at_once_are_refused_with_what_to_do() {
    let place = Place::new();
    place.save(
        "two.yaml",
        format!("{CHAIN}---\n{}", CHAIN.replace("mill", "mine")),
    );
    place.save("one.yaml", CHAIN);
    place.save("crypto-config.yaml", CRYPTO);
    place.save(
        "object.yaml",
        "apiVersion: v1\nkind: Namespace\nmetadata: {name: mill}\n",
    );
    for (files, parts) in [
        (
            "-f two.yaml",
            ["several chains: two.yaml:1, two.yaml:9", "in its own file"],
        ),
        (
            "-f one.yaml -f two.yaml",
            ["several chains", "one file at a time"],
        ),
        (
            "-f one.yaml -f crypto-config.yaml",
            ["a chain file and unrelated files", "one file at a time"],
        ),
        (
            "-f object.yaml",
            [
                "object.yaml:1: unknown apiVersion `v1`",
                "chain.dev/v1alpha1",
            ],
        ),
        ("-f nowhere", ["cannot read nowhere", "error:"]),
    ] {
        let said = place.refused(&format!("create {files} --dry-run=client"), 1);
        for part in parts {
            assert!(said.contains(part), "{files}: {said}");
        }
    }
}

#[test]
fn a_mistake_is_told_where_it_stands() {
    let place = Place::new();
    for (name, text, parts) in [
        (
            "crypto-config.yaml",
            CRYPTO.replace("    Template:\n      Count", "    Template:\n\t  Count"),
            ["crypto-config.yaml:10:1: a tab", "`\\t  Count: 3`"],
        ),
        (
            "net.yaml",
            CRYPTO.replace("Name: Brick", "Name: Brick: one"),
            ["net.yaml:7:16: a second `:`", "`  - Name: Brick: one`"],
        ),
        (
            "net.yaml",
            CRYPTO.replace("Domain: brick", "Domain\u{ff1a} brick"),
            ["net.yaml:", "a full-width colon (U+FF1A)"],
        ),
        (
            "net.yaml",
            CRYPTO.replace("Template:", "Domain: x\n    Template:"),
            [
                "net.yaml:9:5: duplicate key \"Domain\", first defined on line 8",
                "Domain: x",
            ],
        ),
        (
            "net.yaml",
            "a: 1\n".to_owned(),
            [
                "net.yaml: unknown file format",
                "crypto-config (crypto-config.yaml)",
            ],
        ),
        (
            "net.yaml",
            "spec:\n  password: x: y\n".to_owned(),
            ["net.yaml:2:", "`  password: …`"],
        ),
    ] {
        place.save(name, text);
        for said in place.all_refuse(name) {
            for part in parts {
                assert!(said.contains(part), "{part}: {said}");
            }
        }
    }
}

#[test]
fn entries_may_be_names_and_numbers_may_be_quoted() {
    let place = Place::new();
    let sets = |orgs: &str| -> Vec<String> {
        place.save("chain.yaml", format!("spec:\n  stack: fabric\n{orgs}"));
        let all = objects(&place.run("create net -f chain.yaml --dry-run=client -o json"));
        let sets = all.iter().filter(|object| object["kind"] == "StatefulSet");
        let name = |set: &serde_json::Value| set["metadata"]["name"].as_str().unwrap().to_owned();
        sets.map(name).collect()
    };
    let wanted = sets(
        "  orderers: 1\n  orgs: [{name: mill, peers: [{name: one}, {name: two}], users: [Alice]}]\n  channels: [{name: trade}]\n",
    );
    assert!(wanted.contains(&"net-two".to_owned()), "{wanted:?}");
    for same in [
        "  orderers: \"1\"\n  orgs: [{name: mill, peers: [one, two], users: Alice}]\n  channels: [trade]\n",
        "  orderers: 1\n  peers: [one, two]\n  users: Alice\n  orgs: mill\n  channels: trade\n",
    ] {
        assert_eq!(sets(same), wanted, "{same}");
    }
    for (text, parts) in [
        (
            "  orgs:\n    - name: mill\n      peers: [{nmae: one}]\n",
            [
                "chain.yaml:5: orgs[0].peers[0]: unknown field `nmae`",
                "did you mean `name`?",
            ],
        ),
        (
            "  orgs: 1\n  channels:\n    trade: {orgs: [org1]}\n",
            [
                "chain.yaml:4: channels[0]: unknown field `trade`",
                "for example, `channels: [{name: mychannel",
            ],
        ),
        ("  peers: many: 2\n", ["chain.yaml:3:", "a second `:`"]),
        (
            "  orgs: 9999\n",
            [
                "chain.yaml:3: orgs: expected a number from 0 to 1000",
                "error:",
            ],
        ),
    ] {
        place.save("chain.yaml", format!("spec:\n  stack: fabric\n{text}"));
        for format in ["name", "spec"] {
            let line = format!("create -f chain.yaml --dry-run=client -o {format}");
            let said = place.refused(&line, 1);
            for part in parts {
                assert!(said.contains(part), "{text}: {said}");
            }
            said.assert_lacks("struct");
            said.assert_lacks("enum");
        }
    }
}

#[test]
fn timed_a_file_beyond_the_bounds_is_refused_soon() {
    let place = Place::new();
    let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..12 {
        let aliases = vec![format!("*a{}", level - 1); 10].join(", ");
        bomb.extend([format!("a{level}: &a{level} [{aliases}]\n")]);
    }
    let long = "# a line of a file that never ends\n".repeat(2_000_000);
    for (text, said) in [
        (bomb, "more than 1000000 values"),
        (format!("a: {}", "[".repeat(5000)), "deeper than 100 levels"),
        (long, "larger than the limit of 64 MiB"),
    ] {
        place.save("chain.yaml", text);
        let begun = Instant::now();
        let message = place.refused("create -f chain.yaml --dry-run=client", 1);
        message.assert_contains(said);
        crate::support::timing::assert_within(begun.elapsed(), Duration::from_secs(20));
    }
}
