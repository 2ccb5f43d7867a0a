//! Serializes objects as multi-document YAML for kubectl, as a JSON list, or as names.
//!
//! kubectl reads YAML 1.1: `yes`, `1_000`, `1:30` and `=` must be quoted to stay strings. Long lines are never folded.

mod writer;

use std::io::Write;

use serde::Serialize as _;
use serde_json::ser::{Formatter as _, PrettyFormatter};
use thiserror::Error;

use super::finished::Finished;
use chain_model::object::Object;
use chain_process::parallel;

pub use writer::yaml as value;

/// The number of objects to serialize before writing them. Batching limits memory use, because 1,000 nodes produce about 100 MB.
const BATCH: usize = 256;

/// The separator between YAML documents.
const SEPARATOR: &str = "---\n";

/// An error from serializing or writing objects.
#[derive(Debug, Error)]
pub enum Error {
    /// YAML serialization failed.
    #[error("cannot write {object} as YAML")]
    Yaml {
        /// The object that could not be serialized.
        object: String,
        /// The underlying error.
        #[source]
        source: serde_saphyr::ser::Error,
    },
    /// JSON serialization failed.
    #[error("cannot write objects as JSON")]
    Json(#[source] serde_json::Error),
    /// The output is closed or full.
    #[error("cannot write objects")]
    Output(#[from] std::io::Error),
}

/// Serializes the objects as YAML documents, separated by `---`.
pub fn documents(objects: &[Object]) -> Result<Vec<u8>, Error> {
    let mut out = Vec::new();
    write_joined(objects, SEPARATOR, &mut out, document)?;
    Ok(out)
}

/// Like [`documents`], but streams the output to a writer.
pub fn write_documents<'a>(
    objects: impl IntoIterator<Item = &'a Finished>,
    to: &mut dyn Write,
) -> Result<(), Error> {
    write_joined(&Vec::from_iter(objects), SEPARATOR, to, |finished| {
        document(&finished.object())
    })
}

fn document(object: &Object) -> Result<Vec<u8>, Error> {
    let text = value(&object.value).map_err(|source| Error::Yaml {
        object: object.display(),
        source,
    })?;
    Ok(text.into_bytes())
}

/// Streams the objects as one JSON `List`, in the format of `kubectl get -o json`.
pub fn write_json_list<'a>(
    objects: impl IntoIterator<Item = &'a Finished>,
    to: &mut dyn Write,
) -> Result<(), Error> {
    to.write_all(b"{\n  \"apiVersion\": \"v1\",\n  \"kind\": \"List\",\n  \"items\": [\n    ")?;
    // Advance the formatter to the indentation level of the list's items.
    let mut within = PrettyFormatter::new();
    within.begin_object(&mut std::io::sink())?;
    within.begin_array(&mut std::io::sink())?;
    write_joined(&Vec::from_iter(objects), ",\n    ", to, |object| {
        let mut json = serde_json::Serializer::with_formatter(Vec::new(), within.clone());
        object
            .object()
            .value
            .serialize(&mut json)
            .map_err(Error::Json)?;
        Ok(json.into_inner())
    })?;
    Ok(to.write_all(b"\n  ]\n}\n")?)
}

/// Serializes objects in parallel, and writes them in order with `separator` between them.
fn write_joined<T: Sync>(
    objects: &[T],
    separator: &str,
    to: &mut dyn Write,
    text_of: impl Fn(&T) -> Result<Vec<u8>, Error> + Sync,
) -> Result<(), Error> {
    let texts = objects
        .chunks(BATCH)
        .flat_map(|batch| parallel::map(batch, 16, &text_of));
    for (index, text) in texts.enumerate() {
        if index > 0 {
            to.write_all(separator.as_bytes())?;
        }
        to.write_all(&text?)?;
    }
    Ok(())
}

/// Writes one `kind.group/name` per line.
pub fn write_names<'a>(
    objects: impl IntoIterator<Item = &'a Finished>,
    to: &mut dyn Write,
) -> Result<(), Error> {
    for object in objects {
        writeln!(to, "{}", object.display())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Strings that some YAML parsers read as another type unless they are quoted.
    const NASTY: &[&str] = &[
        "",
        " ",
        "yes",
        "Yes",
        "YES",
        "no",
        "No",
        "on",
        "On",
        "off",
        "OFF",
        "y",
        "Y",
        "n",
        "N",
        "true",
        "True",
        "false",
        "null",
        "Null",
        "~",
        "NULL",
        "1_000",
        "=",
        "<<",
        "1:30",
        "190:20:30",
        "190:20:30.15",
        "2024-01-01",
        "2001-12-14t21:59:43.10-05:00",
        "0x10",
        "0o14",
        "012",
        "0b101",
        "1e3",
        "1.",
        ".5",
        "+1",
        "-0",
        "-c",
        "-y",
        "-inf",
        "-e3",
        "-a:",
        "10m",
        "0Mi",
        "1_0Gi",
        ".inf",
        "-.INF",
        ".nan",
        "1,000",
        "- a",
        "-",
        "--- a",
        "---",
        "...",
        "? a",
        ": a",
        "a: b",
        "a:",
        "a #b",
        "#a",
        "&a",
        "*a",
        "!a",
        "!!str a",
        "|",
        ">",
        "%a",
        "@a",
        "`a",
        "{a}",
        "[a]",
        "'",
        "\"",
        "\\",
        "a\tb",
        "\ta",
        "a ",
        " a",
        "a\n",
        "a\n\n",
        "\na",
        "a\nb",
        "a \nb\t\n",
        " a\nb\n",
        "a\n b\n",
        "a\r\nb",
        "a\rb",
        "\u{7}",
        "\u{0}",
        "\u{1b}[0m",
        "\u{7f}",
        "\u{85}",
        "\u{a0}",
        "\u{2028}",
        "\u{feff}",
        "鏈",
        "链\n上",
        "🦀",
        "0xdeadbeef",
        "0X1F",
        "0x0000000000000000000000000000000000000001",
        "12345678901234567890123",
        "1__0",
        "0_7",
        "_1",
        "1_",
        "685_230.15",
        "a\n---\nb\n",
        "key: |\n  text\n",
        "\n",
        "\n\n",
        "  \n",
        "\t\n",
        "x\n\t\n",
    ];

    fn nasty() -> Value {
        let long = "word ".repeat(60);
        let mut values: Vec<Value> = NASTY.iter().map(|w| json!(w)).collect();
        values.push(json!(long));
        values.push(json!(format!("{long}\n  {long}\n")));
        values.extend([
            json!(1),
            json!(-1),
            json!(1.5),
            json!(true),
            Value::Null,
            json!([]),
            json!({}),
        ]);
        let map: serde_json::Map<String, Value> =
            NASTY.iter().map(|w| ((*w).to_owned(), json!(w))).collect();
        json!({"list": values, "map": map, "nested": [[1, ["yes"]], {"a": [{"b": "on"}]}]})
    }

    #[test]
    fn nasty_words_come_back_as_the_same_strings() {
        let text = value(&nasty()).unwrap();
        let back: Value = serde_yaml::from_str(&text).unwrap();
        assert_eq!(back, nasty(), "{text}");
    }

    #[test]
    fn any_short_text_comes_back_wherever_it_stands() {
        let letters = [
            "", "a", "n", "1", "-", ":", ".", "/", " ", "#", "\n", "\t", "\u{ffff}",
        ];
        for a in letters {
            for b in letters {
                for c in letters {
                    let word = [a, b, c].concat();
                    let tree = json!({&word: [word, [word], {&word: word, "z": word}], "z": word});
                    let text = value(&tree).unwrap();
                    assert_eq!(
                        serde_yaml::from_str::<Value>(&text).unwrap(),
                        tree,
                        "{text}"
                    );
                }
            }
        }
        let long = json!([{"k".repeat(2000): {"a": [1]}, "l".repeat(2000): [1], "z": 1}]);
        assert_eq!(
            serde_yaml::from_str::<Value>(&value(&long).unwrap()).unwrap(),
            long
        );
    }

    #[test]
    fn lists_and_blocks_are_laid_out_as_kubectl_does() {
        let tree = json!({"a": [{"b": "x\ny\n", "c": [[1, 2], {}]}], "d": {"e": []}});
        let text = "a:\n- b: |\n    x\n    y\n  c:\n  - - 1\n    - 2\n  - {}\nd:\n  e: []\n";
        assert_eq!(value(&tree).unwrap(), text);
    }

    #[test]
    fn words_that_yaml_1_1_reads_otherwise_are_quoted() {
        for word in [
            "yes",
            "no",
            "on",
            "off",
            "y",
            "n",
            "Y",
            "N",
            "1_000",
            "=",
            "<<",
            "1:30",
            "2024-01-01",
            "0x10",
            "012",
            "1e3",
            "~",
            "null",
            "0b101",
            "190:20:30.15",
            ".inf",
            "",
        ] {
            let text = value(&json!({"a": word})).unwrap();
            assert!(
                text.starts_with("a: '") || text.starts_with("a: \""),
                "{word:?} is written as {text:?}"
            );
        }
    }

    #[test]
    #[ignore = "needs kubectl; run make test-integration"]
    fn needs_tools_kubectl_reads_what_was_meant() {
        use std::process::{Command, Stdio};
        let words: serde_json::Map<String, Value> = NASTY
            .iter()
            .enumerate()
            .map(|(i, w)| (format!("k{i:03}"), json!(w)))
            .collect();
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": words});
        let mut child = Command::new("kubectl")
            .env("KUBECONFIG", "/dev/null")
            .args(["annotate", "--local", "-f", "-", "a=b", "-o", "json"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("this test needs kubectl");
        let mut stdin = child.stdin.take().unwrap();
        stdin.write_all(value(&map).unwrap().as_bytes()).unwrap();
        drop(stdin);
        let out = child.wait_with_output().unwrap();
        assert!(out.status.success());
        let read: Value = serde_json::from_slice(&out.stdout).unwrap();
        for (key, word) in map["data"].as_object().unwrap() {
            assert_eq!(read["data"][key], *word);
        }
    }

    #[test]
    fn documents_are_separated_and_stand_alone() {
        let object = |name: &str| Object {
            cluster: String::new(),
            value: json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "data": {"f": "---\n"}}),
        };
        let objects = [object("a"), object("b")];
        let text = String::from_utf8(documents(&objects).unwrap()).unwrap();
        let objects = objects.map(Finished::from);
        assert_eq!(text.matches("\n---\n").count(), 1, "{text}");
        let mut out = Vec::new();
        write_names(&objects, &mut out).unwrap();
        assert_eq!(out, b"statefulset.apps/a\nstatefulset.apps/b\n");
        out.clear();
        write_json_list(&objects, &mut out).unwrap();
        assert!(out.ends_with(b"}\n"));
        let list: Value = serde_json::from_slice(&out).unwrap();
        assert_eq!(
            (&list["kind"], &list["items"][1]["metadata"]["name"]),
            (&json!("List"), &json!("b"))
        );
    }
}
