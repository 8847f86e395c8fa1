//! Detects the encoding of a file and decodes it.
//!
//! YAML 1.2, section 5.2, requires UTF-8 and UTF-16, distinguished by the byte order mark or by the position of the
//! first character's zero byte. Other encodings are reported and never guessed, because a wrong guess would corrupt the
//! text.

/// Decodes the bytes of a file.
///
/// # Errors
///
/// The encoding is unsupported. The message gives the line, the likely encoding and the fix.
pub fn decode(bytes: Vec<u8>) -> Result<String, String> {
    const REMEDY: &str = "save the file as UTF-8";
    match *bytes {
        [0, 0, 0xfe, 0xff, ..] | [0xff, 0xfe, 0, 0, ..] => Err(format!("is UTF-32 text; {REMEDY}")),
        [0xff, 0xfe, ..] => utf16(&bytes[2..], u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf16(&bytes[2..], u16::from_be_bytes),
        [first, 0, ..] if first != 0 => utf16(&bytes, u16::from_le_bytes),
        [0, second, ..] if second != 0 => utf16(&bytes, u16::from_be_bytes),
        _ => String::from_utf8(bytes).map_err(|error| {
            let at = error.utf8_error().valid_up_to();
            let (before, byte) = (&error.as_bytes()[..at], error.as_bytes()[at]);
            let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
            format!("line {line} is not UTF-8 text: {}; {REMEDY}", describe_byte(byte))
        }),
    }
}

/// Describes an invalid byte. In Latin-1 and Windows-1252, bytes from 0xa0 up equal their Unicode code points.
fn describe_byte(byte: u8) -> String {
    match byte {
        0xa0.. => {
            format!("it has the byte 0x{byte:02x}, which is `{}` in Latin-1", char::from(byte))
        }
        _ => format!("it has the byte 0x{byte:02x}, which suggests a Windows code page"),
    }
}

fn utf16(bytes: &[u8], read: fn([u8; 2]) -> u16) -> Result<String, String> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text = char::decode_utf16(pairs.iter().map(|pair| read(*pair))).collect::<Result<_, _>>();
    match text {
        Ok(text) if rest.is_empty() => Ok(text),
        _ => Err("begins as UTF-16 text, but is damaged; save the file as UTF-8".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16_of(text: &str, write: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(write).collect()
    }

    #[test]
    fn utf_16_is_read_with_and_without_a_byte_order_mark() {
        let text = "name: Büro 🛰\n";
        for write in [u16::to_le_bytes, u16::to_be_bytes] {
            assert_eq!(decode(utf16_of(text, write)).unwrap(), text);
            let marked = utf16_of(&format!("\u{feff}{text}"), write);
            assert_eq!(decode(marked.clone()).unwrap(), text);
            let torn = decode(marked[..marked.len() - 1].to_vec()).unwrap_err();
            assert!(torn.contains("UTF-16 text, but is damaged"), "{torn}");
        }
        assert_eq!(decode(Vec::new()).unwrap(), "");
    }

    #[test]
    fn legacy_encoding_is_reported_with_its_line() {
        let reported = |bytes: &[u8]| decode(bytes.to_vec()).unwrap_err();
        assert_eq!(
            reported(b"a: 1\nname: B\xfcro\n"),
            "line 2 is not UTF-8 text: it has the byte 0xfc, which is `ü` in Latin-1; save the file as UTF-8"
        );
        assert!(reported(b"a: \x93x\x94").contains("a Windows code page"));
        assert!(reported(&[0xff, 0xfe, 0, 0, 65, 0, 0, 0]).contains("UTF-32"));
    }
}
