//! Encodes a gRPC call as raw plaintext HTTP/2 bytes, so that a shell script can send it.

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// Encodes a call to `path` (`/package.Service/Method`) with a protobuf message.
pub fn call(path: &str, message: &[u8]) -> Vec<u8> {
    let mut all = opening(path);
    let mut grpc = vec![0];
    grpc.extend(u32::try_from(message.len()).unwrap_or(0).to_be_bytes());
    grpc.extend(message);
    all.extend(frame(DATA, END_STREAM, 1, &grpc));
    all
}

/// Encodes the start of a call: everything except the frame that carries the message.
pub fn opening(path: &str) -> Vec<u8> {
    let mut all = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    all.extend(frame(SETTINGS, 0, 0, &[]));
    // Encode the headers with indexes into the HPACK static table. Index 3 means `:method: POST`, and index 6 means `:scheme: http`. The
    // next three headers take only their names from the table.
    let mut headers = vec![0x83, 0x86];
    headers.extend(header(&[0x04], path));
    headers.extend(header(&[0x01], "127.0.0.1"));
    headers.extend(header(&[0x0f, 0x10], "application/grpc"));
    headers.extend(header(&[0x00, 2, b't', b'e'], "trailers"));
    all.extend(frame(HEADERS, END_HEADERS, 1, &headers));
    all
}

/// Escapes bytes as a format string for the shell's `printf`.
pub fn printable(bytes: &[u8]) -> String {
    let digit = |bits: u8| char::from(b'0' + (bits & 7));
    let octal = |byte: &u8| ['\\', digit(byte >> 6), digit(byte >> 3), digit(*byte)];
    bytes.iter().flat_map(octal).collect()
}

/// Encodes an HTTP/2 frame: a 3-byte length, the type, the flags, the stream ID and the payload.
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap_or(0).to_be_bytes();
    let mut all: Vec<u8> = length.into_iter().skip(1).collect();
    all.extend([kind, flags]);
    all.extend(stream.to_be_bytes());
    all.extend(payload);
    all
}

/// Encodes an HPACK literal header without indexing. `name` is already encoded, and `value` must be shorter than 127 bytes.
fn header(name: &[u8], value: &str) -> Vec<u8> {
    let mut all = name.to_vec();
    all.push(u8::try_from(value.len()).unwrap_or(0));
    all.extend(value.as_bytes());
    all
}
