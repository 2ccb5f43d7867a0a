//! Reads and writes a component's custom sections without compiling or running it.

use wasm_encoder::{CustomSection, RawSection, Section as _};
use wasmparser::{Parser, Payload};

/// The section that holds the contract version as three big-endian 16-bit numbers.
pub const CONTRACT: &str = "chain:contract";
/// The section that holds the descriptor as JSON.
pub const DESCRIPTOR: &str = "chain:descriptor";

/// Returns the content of the first top-level custom section called `name`.
pub fn read<'a>(
    component: &'a [u8],
    name: &str,
) -> Result<Option<&'a [u8]>, wasmparser::BinaryReaderError> {
    let mut depth = 0_usize;
    for payload in Parser::new(0).parse_all(component) {
        match payload? {
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            Payload::CustomSection(section) if depth == 0 && section.name() == name => {
                return Ok(Some(section.data()));
            }
            _ => {}
        }
    }
    Ok(None)
}

/// Returns a copy of the component without the top-level custom sections in `names`.
pub fn without(component: &[u8], names: &[&str]) -> Result<Vec<u8>, wasmparser::BinaryReaderError> {
    let mut out = component.get(..8).unwrap_or_default().to_vec();
    let mut depth = 0_usize;
    for payload in Parser::new(0).parse_all(component) {
        let payload = payload?;
        let is_dropped =
            matches!(&payload, Payload::CustomSection(section) if names.contains(&section.name()));
        if let (0, false, Some((id, range))) = (depth, is_dropped, payload.as_section()) {
            put(&mut out, id, body(component, range));
        }
        match payload {
            // A nested module or component starts here. Increase the depth to skip its inner sections, which the parser returns next. They
            // were already copied as part of this section.
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(out)
}

/// Appends a custom section.
pub fn append(binary: &mut Vec<u8>, name: &str, data: &[u8]) {
    let (name, data) = (name.into(), data.into());
    CustomSection { name, data }.append_to(binary);
}

/// Writes one section of any kind: its ID, its length and its body.
pub(crate) fn put(binary: &mut Vec<u8>, id: u8, body: &[u8]) {
    RawSection { id, data: body }.append_to(binary);
}

/// Returns the bytes at a range that the parser has reported.
pub(crate) fn body(binary: &[u8], range: std::ops::Range<u64>) -> &[u8] {
    let offset = |position| usize::try_from(position).unwrap_or(usize::MAX);
    binary
        .get(offset(range.start)..offset(range.end))
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_appended_is_read_back() {
        let mut binary = b"\0asm\x0d\0\x01\0".to_vec();
        let long = vec![7; 300];
        append(&mut binary, DESCRIPTOR, &long);
        assert_eq!(read(&binary, DESCRIPTOR).unwrap(), Some(long.as_slice()));
        assert_eq!(read(&binary, CONTRACT).unwrap(), None);
    }

    #[test]
    fn a_section_is_taken_away_and_all_else_stays_as_it_is() {
        let text = "(component (core module (@custom \"chain:contract\" \"inner\")) (component))";
        let bare = wat::parse_str(text).unwrap();
        let mut binary = bare.clone();
        append(&mut binary, CONTRACT, b"old");
        append(&mut binary, DESCRIPTOR, b"{}");
        assert_eq!(without(&binary, &[CONTRACT, DESCRIPTOR]).unwrap(), bare);
        let one = without(&binary, &[CONTRACT]).unwrap();
        assert_eq!(read(&one, DESCRIPTOR).unwrap(), Some(b"{}".as_slice()));
    }
}
