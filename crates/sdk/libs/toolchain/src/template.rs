//! Attaches a bundle of templates to the template engine, without compiling anything.
//!
//! The engine (`plugins/template/template_engine`) reserves a memory region for the bundle, and marks its start with a known byte
//! sequence. This module adds a data segment that fills the region, so the result is an ordinary component that any host can run.

use wasm_encoder::Encode as _;
use wasmparser::{BinaryReader, BinaryReaderError, DataKind, DataSectionReader, Operator};

use crate::section;

/// The custom section with a copy of the bundle.
pub const SECTION: &str = "chain:template";

/// The size of the memory that the engine reserves for a bundle.
pub const MAX_BUNDLE_BYTES: usize = 1 << 20;

/// The byte sequence that marks the start of the memory that the engine reserves for a bundle.
const MARKER: &[u8] = b"\xffchain:template-slot";

const HEADER_BYTES: usize = 8;
const COMPONENT_MODULE: u8 = 1;
const MODULE_DATA: u8 = 11;
const MODULE_DATA_COUNT: u8 = 12;

/// Builds a template plugin: copies the template engine's component (`engine`), and embeds the bundle of templates and the descriptor.
/// Returns `None` if the bundle is too large, or if `engine` is not the template engine.
pub fn attach(engine: &[u8], bundle: &[u8], descriptor: &[u8]) -> Option<Vec<u8>> {
    if bundle.len() > MAX_BUNDLE_BYTES {
        return None;
    }
    let mut component = engine.get(..HEADER_BYTES)?.to_vec();
    let mut is_attached = false;
    for (id, body) in sections(engine).ok()? {
        if id == 0 && BinaryReader::new(body, 0).read_string().ok()? == section::DESCRIPTOR {
            continue;
        }
        let filled = (id == COMPONENT_MODULE)
            .then(|| fill(body, bundle))
            .flatten();
        is_attached |= filled.is_some();
        section::put(&mut component, id, filled.as_deref().unwrap_or(body));
    }
    section::append(&mut component, section::DESCRIPTOR, descriptor);
    section::append(&mut component, SECTION, bundle);
    is_attached.then_some(component)
}

/// Returns the IDs and bodies of the top-level sections of a module or component.
fn sections(binary: &[u8]) -> Result<Vec<(u8, &[u8])>, BinaryReaderError> {
    let mut reader = BinaryReader::new(binary, 0);
    reader.read_bytes(HEADER_BYTES)?;
    let mut all = Vec::new();
    while !reader.eof() {
        let id = reader.read_u8()?;
        let length = reader.read_var_u32()?;
        all.push((id, reader.read_bytes(length as usize)?));
    }
    Ok(all)
}

/// Returns a copy of the module with a new data segment that contains the bundle of templates. Returns `None` if the module lacks the
/// marker bytes that show where the bundle belongs.
fn fill(module: &[u8], bundle: &[u8]) -> Option<Vec<u8>> {
    let sections = sections(module).ok()?;
    let (_, data) = sections.iter().find(|(id, _)| *id == MODULE_DATA)?;
    let segment = segment(slot_address(data)?, bundle)?;
    let mut filled = module.get(..HEADER_BYTES)?.to_vec();
    for (id, body) in sections {
        if id != MODULE_DATA && id != MODULE_DATA_COUNT {
            section::put(&mut filled, id, body);
            continue;
        }
        // Read the number of segments. Both the data section and the data count section start with this number.
        let mut reader = BinaryReader::new(body, 0);
        let mut longer = Vec::new();
        let count = reader.read_var_u32().ok()?.checked_add(1)?;
        count.encode(&mut longer);
        longer.extend(body.get(reader.current_position()..)?);
        if id == MODULE_DATA {
            longer.extend(&segment);
        }
        section::put(&mut filled, id, &longer);
    }
    Some(filled)
}

/// Finds the marker bytes in the data section, and returns the memory address that follows them. The bundle of templates is placed at that
/// address.
fn slot_address(data_section: &[u8]) -> Option<usize> {
    let segments = DataSectionReader::new(BinaryReader::new(data_section, 0)).ok()?;
    segments.into_iter().find_map(|segment| {
        let segment = segment.ok()?;
        let DataKind::Active { offset_expr, .. } = segment.kind else {
            return None;
        };
        let Operator::I32Const { value } = offset_expr.get_operators_reader().read().ok()? else {
            return None;
        };
        let position = segment
            .data
            .windows(MARKER.len())
            .position(|window| window == MARKER)?;
        Some(usize::try_from(value).ok()? + position + MARKER.len())
    })
}

/// Encodes an active data segment with the bundle's length and bytes.
fn segment(address: usize, bundle: &[u8]) -> Option<Vec<u8>> {
    const I32_CONST: u8 = 0x41;
    const END: u8 = 0x0b;
    let [.., highest] = i32::try_from(address).ok()?.to_le_bytes();
    let mut segment = vec![0, I32_CONST];
    // Encode the address as a signed LEB128 number, padded to five bytes.
    for shift in [0, 7, 14, 21] {
        segment.push(u8::try_from((address >> shift) & 0x7f).ok()? | 0x80);
    }
    segment.extend([highest >> 4, END]);
    let length = u32::try_from(bundle.len()).ok()?.to_le_bytes();
    (length.len() + bundle.len()).encode(&mut segment);
    segment.extend(length);
    segment.extend(bundle);
    Some(segment)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn engine(data: &str) -> Vec<u8> {
        let text = format!(
            r#"(component (core module) (core module (memory 40) (func data.drop 0) (data (i32.const 70000) "{data}")))"#
        );
        let mut engine = wat::parse_str(text).unwrap();
        section::append(&mut engine, section::DESCRIPTOR, b"{}");
        engine
    }

    #[test]
    fn the_bundle_becomes_a_data_segment_after_the_marker() {
        let component = attach(&engine(r"abc\ffchain:template-slot"), b"[1]", b"new").unwrap();
        wasmparser::validate(&component).unwrap();
        let read = |name| section::read(&component, name).unwrap().unwrap();
        assert_eq!(read(section::DESCRIPTOR), b"new");
        assert_eq!(read(SECTION), b"[1]");
        // In LEB128, the address 70023 consists of the 7-bit groups 0x07, 0x23 and 0x04.
        let expected = b"\0\x41\x87\xa3\x84\x80\0\x0b\x07\x03\0\0\0[1]";
        assert!(
            component
                .windows(expected.len())
                .any(|window| window == expected)
        );
    }

    #[test]
    fn a_missing_marker_and_a_large_bundle_are_refused() {
        assert_eq!(attach(&engine("abc"), b"[]", b"{}"), None);
        let large = vec![0; MAX_BUNDLE_BYTES + 1];
        let engine = engine(r"\ffchain:template-slot");
        assert_eq!(attach(&engine, &large, b"{}"), None);
    }
}
