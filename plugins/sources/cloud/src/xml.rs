//! Reads selected elements of a paginated XML response, without building a tree.

use quick_xml::{Reader, escape::unescape, events::Event};

use crate::CallError;

/// Several times the longest path in a response. It bounds the nesting.
const MAX_PATH_BYTES: usize = 1_024;

/// An item of a paginated list.
pub trait Item: Default {
    /// The action that lists it.
    const ACTION: &'static str;
    /// The path of its element below the root, such as `/volumeSet/item`.
    const PATH: &'static [u8];

    /// Called at the end of each nested element, with its path below [`Self::PATH`].
    ///
    /// # Errors
    ///
    /// The content is invalid.
    fn read(&mut self, path: &[u8], content: Content<'_>) -> Result<(), CallError>;
}

/// The content of an element without children, which is decoded only if it is used.
#[derive(Debug, Clone, Copy)]
pub struct Content<'a>(&'a [u8]);

impl Content<'_> {
    /// Returns the unescaped text.
    ///
    /// # Errors
    ///
    /// It is not UTF-8, or has an unknown entity.
    pub fn text(self) -> Result<String, CallError> {
        let escaped = str::from_utf8(self.0).map_err(CallError::invalid_response)?;
        Ok(unescape(escaped).map_err(CallError::invalid_response)?.into_owned())
    }
}

/// Returns the items of a page, and the token of the next.
///
/// # Errors
///
/// The body is malformed, truncated, or the response to another action.
pub fn decode<T: Item>(body: &[u8]) -> Result<(Vec<T>, Option<String>), CallError> {
    let mut items = Vec::new();
    let mut item = T::default();
    let mut token = None;
    walk(body, &format!("{}Response", T::ACTION), |path, content| {
        match path.strip_prefix(T::PATH) {
            Some(b"") => items.push(std::mem::take(&mut item)),
            Some(path) => item.read(path, content)?,
            None if path == b"/nextToken" => token = Some(content.text()?),
            None => {}
        }
        Ok(())
    })?;
    Ok((items, token))
}

/// Calls `visit` at the end of each element, with its path below the root. `<name/>` counts as absent.
fn walk(
    body: &[u8],
    root: &str,
    mut visit: impl FnMut(&[u8], Content<'_>) -> Result<(), CallError>,
) -> Result<(), CallError> {
    let mut reader = Reader::from_reader(body);
    let mut has_root = false;
    let mut path = Vec::new();
    let mut after_start = body;
    loop {
        let unread = reader.get_ref().len();
        match reader.read_event().map_err(CallError::invalid_response)? {
            Event::Start(tag) if !has_root && tag.name().as_ref() != root => {
                return Err(CallError::invalid_response(format!("the root element is not {root}")));
            }
            Event::Start(_) if !has_root => has_root = true,
            Event::Start(_) if path.len() > MAX_PATH_BYTES => {
                return Err(CallError::invalid_response("the XML is nested too deeply"));
            }
            Event::Start(tag) => {
                path.push(b'/');
                path.extend_from_slice(tag.name().as_ref().as_bytes());
                after_start = reader.get_ref();
            }
            Event::End(_) if path.is_empty() => return Ok(()),
            // The reader has verified that the name is that of the start tag.
            Event::End(tag) => {
                visit(&path, Content(&after_start[..after_start.len() - unread]))?;
                path.truncate(path.len() - tag.name().as_ref().len() - 1);
            }
            Event::Eof => return Err(CallError::invalid_response("truncated")),
            _ => {}
        }
    }
}

/// # Panics
///
/// If an element's path is not absolute, or its text is longer than the body.
#[doc(hidden)]
pub fn fuzz(body: &[u8]) {
    crate::responses::fuzz(body);
    // Most inputs are malformed.
    let _ = walk(body, "ListResponse", |path, content| {
        assert!(path.starts_with(b"/"));
        assert!(content.text()?.len() < body.len());
        Ok(())
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "<?xml version=\"1.0\"?>\n<ListResponse xmlns=\"x\">\n <set>\n  \
        <item><id> a &amp; &#66;&lt;</id>\
        <set><item><id>nested</id></item></set></item><item><id></id></item><item><id/></item></set>\
        <nextToken>more</nextToken></ListResponse>";

    impl Item for String {
        const ACTION: &'static str = "List";
        const PATH: &'static [u8] = b"/set/item";

        fn read(&mut self, path: &[u8], content: Content<'_>) -> Result<(), CallError> {
            if path == b"/id" {
                *self = content.text()?;
            }
            Ok(())
        }
    }

    #[test]
    fn text_is_selected_by_its_whole_path_and_unescaped() {
        let (items, token) = decode::<String>(PAGE.as_bytes()).unwrap();
        assert_eq!(items, [" a & B<", "", ""]);
        assert_eq!(token.as_deref(), Some("more"));
    }

    #[test]
    fn a_damaged_page_is_never_a_shorter_list() {
        for at in 0..PAGE.len() {
            assert!(decode::<String>(&PAGE.as_bytes()[..at]).is_err(), "cut at {at}");
            for byte in *b"<>/& \"!?\xff" {
                let mut damaged = PAGE.as_bytes().to_vec();
                damaged[at] = byte;
                if let Ok((items, _)) = decode::<String>(&damaged) {
                    assert_eq!(items.len(), 3, "{}", String::from_utf8_lossy(&damaged));
                }
            }
        }
    }

    #[test]
    fn nesting_is_bounded() {
        let error = decode::<String>("<ListResponse>".repeat(1_000).as_bytes()).unwrap_err();
        assert!(error.to_string().contains("nested too deeply"), "{error}");
    }
}
