//! The frames of SPDY/3.1 that port forwarding uses. See <https://www.chromium.org/spdy/spdy-protocol/spdy-protocol-draft3-1/>.
//!
//! They are written by hand, because `kube` has no SPDY, and the only crate that has it is under the GPL. Without SPDY, a new connection
//! takes 3.4 times as long as with kubectl.

/// The size of a frame's header.
pub const HEADER: usize = 8;

const CONTROL: [u8; 3] = [0x80, 3, 0];
const SYN_STREAM: u8 = 1;
const SYN_REPLY: u8 = 2;
const RST_STREAM: u8 = 3;
const PING: u8 = 6;
const GOAWAY: u8 = 7;
const FLAG_FIN: u8 = 1;
const STATUS_CANCEL: u32 = 5;

/// What the kubelet sends.
#[derive(Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Data of a stream. `is_last` means that the kubelet has closed its direction.
    Data {
        stream: u32,
        data: &'a [u8],
        is_last: bool,
    },
    /// The kubelet has accepted this stream.
    Reply(u32),
    /// The kubelet has aborted this stream.
    Reset(u32),
    /// A ping with this ID. The kubelet's own pings have even IDs.
    Ping(u32),
    /// The kubelet accepts no more streams.
    GoAway,
    /// A frame without meaning for port forwarding.
    Other,
}

impl<'a> Frame<'a> {
    /// Parses one complete frame. Returns `None` if it is too short, or belongs to another version of the protocol.
    pub fn parse(frame: &'a [u8]) -> Option<Self> {
        let (&[a, b, c, d, flags, ..], data) = frame.split_first_chunk::<HEADER>()?;
        if a & 0x80 == 0 {
            return Some(Self::Data {
                stream: u32::from_be_bytes([a, b, c, d]),
                data,
                is_last: flags & FLAG_FIN != 0,
            });
        }
        let id = || data.first_chunk().copied().map(u32::from_be_bytes);
        match d {
            _ if [a, b, c] != CONTROL => None,
            SYN_REPLY => id().map(Self::Reply),
            RST_STREAM => id().map(Self::Reset),
            PING => id().map(Self::Ping),
            GOAWAY => Some(Self::GoAway),
            _ => Some(Self::Other),
        }
    }
}

/// Builds a frame. The parts of its payload must have less than 16 MiB together.
fn frame(start: [u8; 4], flags: u8, payload: &[&[u8]]) -> Vec<u8> {
    let length: usize = payload.iter().map(|part| part.len()).sum();
    let [.., a, b, c] = length.to_be_bytes();
    [&[&start[..], &[flags, a, b, c]], payload]
        .concat()
        .concat()
}

fn control(kind: u8, payload: &[&[u8]]) -> Vec<u8> {
    let [a, b, c] = CONTROL;
    frame([a, b, c, kind], 0, payload)
}

/// Builds a data frame. Empty `data` closes this direction of the stream.
pub fn data(stream: u32, data: &[u8]) -> Vec<u8> {
    let flags = if data.is_empty() { FLAG_FIN } else { 0 };
    frame(stream.to_be_bytes(), flags, &[data])
}

/// Builds the frame that opens a stream. `headers` is a [`header_block`], compressed with the connection's zlib stream.
pub fn open(stream: u32, headers: &[u8]) -> Vec<u8> {
    control(SYN_STREAM, &[&stream.to_be_bytes(), &[0; 6], headers])
}

/// Builds the frame that aborts a stream.
pub fn reset(stream: u32) -> Vec<u8> {
    let status = STATUS_CANCEL.to_be_bytes();
    control(RST_STREAM, &[&stream.to_be_bytes(), &status])
}

/// Builds a ping, or the answer to a ping.
pub fn ping(id: u32) -> Vec<u8> {
    control(PING, &[&id.to_be_bytes()])
}

/// Encodes headers, whose names must be in lower case.
pub fn header_block(headers: &[(&str, &str)]) -> Vec<u8> {
    let number = |number: usize| u32::try_from(number).unwrap_or(u32::MAX).to_be_bytes();
    let mut block = number(headers.len()).to_vec();
    for text in headers.iter().flat_map(|(name, value)| [name, value]) {
        block.extend(number(text.len()));
        block.extend(text.as_bytes());
    }
    block
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_have_the_layouts_of_the_specification() {
        // Sections 2.2.2, 2.6.1, 2.6.3, 2.6.5 and 2.6.10.
        assert_eq!(data(3, b"hi"), b"\0\0\0\x03\0\0\0\x02hi");
        assert_eq!(data(3, b""), b"\0\0\0\x03\x01\0\0\0");
        assert_eq!(
            open(5, b"z"),
            b"\x80\x03\0\x01\0\0\0\x0b\0\0\0\x05\0\0\0\0\0\0z"
        );
        assert_eq!(reset(5), b"\x80\x03\0\x03\0\0\0\x08\0\0\0\x05\0\0\0\x05");
        assert_eq!(ping(2), b"\x80\x03\0\x06\0\0\0\x04\0\0\0\x02");
        assert_eq!(
            header_block(&[("port", "80")]),
            b"\0\0\0\x01\0\0\0\x04port\0\0\0\x0280"
        );
    }

    #[test]
    fn short_frames_and_other_versions_are_rejected() {
        let reply = b"\x80\x03\0\x02\0\0\0\x04\0\0\0\x07";
        assert_eq!(Frame::parse(reply), Some(Frame::Reply(7)));
        assert_eq!(Frame::parse(&reply[..11]), None);
        assert_eq!(Frame::parse(b"\x80\x02\0\x02\0\0\0\x04\0\0\0\x07"), None);
    }
}
