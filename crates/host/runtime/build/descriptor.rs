//! Reads the descriptor of a component from its custom section. Parses the sections at the top level alone.
//!
//! This is hand-written so that the build script does not compile `wasmparser` a second time. `testing/fuzz` includes this file.

/// The descriptor, a JSON text.
pub fn read(component: &[u8]) -> Option<String> {
    let mut rest = component.get(8..)?;
    while let Some((&id, after)) = rest.split_first() {
        let (length, body) = leb128(after)?;
        let (content, next) = body.split_at_checked(length)?;
        if id == 0 {
            let (name_length, text) = leb128(content)?;
            let (name, data) = text.split_at_checked(name_length)?;
            if name == b"chain:descriptor" {
                return String::from_utf8(data.to_vec()).ok();
            }
        }
        rest = next;
    }
    None
}

fn leb128(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let mut value = 0_usize;
    for (index, byte) in bytes.iter().enumerate().take(5) {
        value |= usize::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            return Some((value, bytes.get(index + 1..)?));
        }
    }
    None
}
