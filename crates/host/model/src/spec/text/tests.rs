//! Tests decoding of the files that various editors write.

use super::*;

fn text(bytes: &[u8]) -> String {
    decode(bytes.to_vec()).unwrap_or_else(|fault| panic!("{fault}"))
}

fn refused(bytes: &[u8]) -> DecodeError {
    decode(bytes.to_vec()).unwrap_err()
}

fn wide(text: &str, width: usize, little: bool, mark: bool) -> Vec<u8> {
    let text = if mark {
        format!("\u{feff}{text}")
    } else {
        text.to_owned()
    };
    let units: Vec<u32> = if width == 2 {
        text.encode_utf16().map(u32::from).collect()
    } else {
        text.chars().map(u32::from).collect()
    };
    let bytes = |unit: u32| {
        let all = if little {
            unit.to_le_bytes()
        } else {
            unit.to_be_bytes()
        };
        let from = if little { 0 } else { 4 - width };
        all[from..from + width].to_vec()
    };
    units.into_iter().flat_map(bytes).collect()
}

#[test]
fn unicode_is_read_in_all_its_forms() {
    let said = "a: \u{5317}\u{4eac} \u{1f980}\n";
    assert_eq!(text(said.as_bytes()), said);
    assert_eq!(text(format!("\u{feff}{said}\u{1a}").as_bytes()), said);
    for width in [2, 4] {
        for little in [true, false] {
            for mark in [true, false] {
                let bytes = wide(said, width, little, mark);
                assert_eq!(text(&bytes), said, "{width} {little} {mark}");
            }
        }
    }
    assert_eq!(text(b""), "");
}

#[test]
fn half_letters_and_two_encodings_are_told_with_their_line() {
    let mut cut = wide("a: 1\nb: 2\n", 2, true, true);
    cut.pop();
    let fault = refused(&cut);
    assert_eq!((fault.line, fault.column), (2, 5));
    assert!(fault.what.contains("UTF-16LE") && fault.what.contains("incomplete character"));

    let mut glued = wide("a: 1\n", 2, true, true);
    glued.extend(b"nodes: 4\nname: second\n");
    glued.push(b'\n');
    let fault = refused(&glued);
    assert_eq!(fault.line, 2, "{fault}");
    assert!(fault.what.contains("mixed encodings"), "{fault}");

    let mut glued = b"a: 1\nb: 2\n".to_vec();
    glued.extend(wide("c: 3\n", 2, true, false));
    let fault = refused(&glued);
    assert_eq!(fault.line, 3, "{fault}");
    assert!(fault.what.contains("mixed encodings"), "{fault}");
}

#[test]
fn a_code_page_is_read_when_a_comment_names_it() {
    for (first, bytes, said) in [
        (
            "# -*- coding: gbk -*-",
            &b"\xb1\xb1\xbe\xa9"[..],
            "\u{5317}\u{4eac}",
        ),
        (
            "# vim: set fileencoding=cp1251 :",
            b"\xcc\xe8\xf0",
            "\u{41c}\u{438}\u{440}",
        ),
        ("# coding=latin1", b"M\xfchle", "M\u{fc}hle"),
        ("# coding: cp932", b"\x93\x8c\x8b\x9e", "\u{6771}\u{4eac}"),
    ] {
        let file = [first.as_bytes(), b"\na: ", bytes, b"\n"].concat();
        assert_eq!(text(&file), format!("{first}\na: {said}\n"));
    }
    // A declared encoding is ignored if the bytes are invalid in that encoding.
    assert!(decode(b"# coding: utf-8\na: \xb1\n".to_vec()).is_err());
}

#[test]
fn bytes_in_comments_change_nothing_and_elsewhere_are_refused() {
    assert!(text(b"# M\xfchle\na: 1 # f\xfcr alle\n").contains("\na: 1 # f"));
    for file in [
        &b"a: M\xfchle\n"[..],
        b"a: 'x # M\xfchle'\n",
        b"a: |\n  # M\xfchle\n",
        b"a: &M\xfchle 1\n",
    ] {
        let fault = refused(file);
        assert!(fault.what.contains("0xFC"), "{fault}");
        assert_eq!(fault.encoding, Some("windows-1252"), "{fault}");
    }
}

#[test]
fn a_guess_shows_the_line_and_no_secret() {
    let moscow = b"# 1\nname: \xcc\xee\xf1\xea\xee\xe2\xf1\xea\xe0\xff \xf1\xe5\xf2\xfc\n";
    let fault = refused(moscow);
    assert_eq!((fault.line, fault.column), (2, 7));
    assert_eq!(fault.encoding, Some("windows-1251"));
    assert!(fault.what.contains("the 11th byte of the file"), "{fault}");
    assert!(
        fault.what.contains("name: \u{41c}\u{43e}\u{441}\u{43a}"),
        "{fault}"
    );
    let fault = refused(b"password: M\xfchle\n");
    assert!(fault.what.contains("`password: \u{2026}`"), "{fault}");
    assert!(
        refused(&[0xff, 1, 2, 3, 0xfe, 4])
            .what
            .contains("not a text file")
    );
}
