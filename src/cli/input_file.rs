//! Reads the files that the user passes in flags.

use std::path::Path;

use anyhow::Context as _;
use chain_model::spec::text::decode;
use chain_signature::{SignatureError, Signer};

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Reads a text file. An error does not quote the content, which may be secret.
pub(crate) fn text(path: &Path) -> anyhow::Result<String> {
    decode(&read(path)?).with_context(|| format!("cannot read {}", path.display()))
}

/// Reads a file that may be binary. Text becomes UTF-8 without a byte order mark.
pub(crate) fn text_or_binary(path: &Path) -> anyhow::Result<Vec<u8>> {
    let bytes = read(path)?;
    Ok(decode(&bytes).map_or(bytes, String::into_bytes))
}

/// Reads the value of `--key`, which is either a public key or the path of a public key file.
pub(crate) fn signer(key: &str) -> Result<Signer, SignatureError> {
    let path = Path::new(key);
    let decoded = || Signer::parse(&text(path).ok()?).ok();
    Signer::named(key).or_else(|error| path.is_file().then(decoded).flatten().ok_or(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text_and_binary_data_stays() {
        const KEY: &str = "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3";
        let file = tempfile::NamedTempFile::new().unwrap();
        let (path, marked) = (file.path(), format!("\u{feff}{KEY}\r\n"));
        let utf16 =
            |order: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(order).collect::<Vec<_>>();
        for bytes in [
            marked.clone().into_bytes(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            std::fs::write(path, bytes).unwrap();
            assert_eq!(text(path).unwrap(), format!("{KEY}\r\n"));
            assert_eq!(
                text_or_binary(path).unwrap(),
                format!("{KEY}\r\n").into_bytes()
            );
            assert_eq!(signer(path.to_str().unwrap()).unwrap().to_string(), KEY);
        }
        for binary in [b"\x30\x82\x01\x9c\x80\x11", b"\x0a\0\x12\0\x01\x1a"] {
            std::fs::write(path, binary).unwrap();
            assert_eq!(text_or_binary(path).unwrap(), binary);
        }
    }
}
