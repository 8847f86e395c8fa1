//! Accepts only JSONPaths (RFC 9535) whose cost is a small multiple of the body size.
//!
//! Invariant: a path that could cost more is rejected before parsing. The parser takes exponential time, and more
//! stack, for each level of nested filters. [`is_costly`] detects paths that are expensive only on certain bodies.

use serde_json::Value;
use serde_json_path::JsonPath;

/// Maximum nesting depth of brackets and parentheses.
const DEEPEST: usize = 8;
/// Maximum number of additional selectors in brackets. Each may match everything again, which multiplies the cost of
/// the rest of the path.
const MOST_BESIDE: usize = 4;

/// Parses a path.
///
/// # Errors
///
/// The path is invalid or too expensive.
pub(in crate::http) fn parse(text: &str) -> Result<JsonPath, String> {
    if let Some(remedy) = too_costly(text) {
        return Err(format!("the JSONPath {text:?} could take too long to evaluate; {remedy}"));
    }
    JsonPath::parse(text).map_err(|error| format!("{text:?} is not a JSONPath (RFC 9535): {error}"))
}

/// Maximum number of values compared in one body: about one second of work.
const MOST_COMPARED: usize = 100_000_000;

/// Returns true if the path may compare too many values in this document: `..` visits a value once per ancestor, and a
/// comparison traverses both operands.
#[must_use]
pub(in crate::http) fn is_costly(path: &str, document: &Value) -> bool {
    let bare = without_quoted(path);
    let comparisons = ["==", "!=", "<", ">"].iter().map(|sign| bare.matches(sign).count()).sum();
    if comparisons == 0 || !bare.contains("..") {
        return false;
    }
    let (_, beside) = shape(&bare);
    // Sibling selectors may each match the same values.
    let times = usize::saturating_mul(comparisons, 1 << beside);
    let mut left = MOST_COMPARED / times;
    weigh(document, 1, &mut left).is_none()
}

/// Subtracts the depth of every value from `left`. Returns `None` if that exhausts it.
fn weigh(value: &Value, depth: usize, left: &mut usize) -> Option<()> {
    *left = left.checked_sub(depth)?;
    match value {
        Value::Array(values) => values.iter().try_for_each(|value| weigh(value, depth + 1, left)),
        Value::Object(map) => map.values().try_for_each(|value| weigh(value, depth + 1, left)),
        _ => Some(()),
    }
}

/// Returns advice if the cost of the path could grow faster than the body size.
fn too_costly(path: &str) -> Option<String> {
    let bare = without_quoted(path);
    let (deepest, beside) = shape(&bare);
    if bare.matches("..").count() > 1 {
        return Some("use `..` only once".to_owned());
    }
    if bare.matches('$').count() > 1 {
        return Some("start paths inside a filter with `@` instead of `$`".to_owned());
    }
    if deepest > DEEPEST {
        return Some(format!("nest brackets and parentheses at most {DEEPEST} deep"));
    }
    (beside > MOST_BESIDE).then(|| format!("use at most {MOST_BESIDE} commas between selectors"))
}

/// Removes quoted names and strings, whose characters have no syntactic meaning.
fn without_quoted(path: &str) -> String {
    let (mut bare, mut escaped) = (String::new(), false);
    let mut quote: Option<char> = None;
    for character in path.chars() {
        match quote {
            Some(_) if escaped => escaped = false,
            Some(_) if character == '\\' => escaped = true,
            Some(begun) if character == begun => quote = None,
            Some(_) => {}
            None if matches!(character, '\'' | '"') => quote = Some(character),
            None => bare.push(character),
        }
    }
    bare
}

/// Returns the nesting depth and the number of additional selectors.
fn shape(bare: &str) -> (usize, usize) {
    let (mut open, mut deepest, mut beside) = (Vec::new(), 0, 0);
    for character in bare.chars() {
        match character {
            '[' | '(' => open.push(character),
            ']' | ')' => {
                open.pop();
            }
            ',' if open.last() == Some(&'[') => beside += 1,
            _ => {}
        }
        deepest = deepest.max(open.len());
    }
    (deepest, beside)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_as_people_write_them_are_taken() {
        for path in [
            "$",
            "$..status",
            "$.shards[*].id",
            "$['a', 'b'][0:2]",
            "$.checks[?@.name == '$..[' && (@.up || !@.down)].since",
            "$.nodes[?count(@.disks[?@.full]) > 1]",
        ] {
            assert_eq!(parse(path).err(), None, "{path}");
        }
    }

    #[test]
    fn only_what_compares_whole_bodies_again_and_again_is_costly() {
        let deep = format!("{}{}0{}", "[".repeat(100), "0,".repeat(50_000), "]".repeat(100));
        let deep: Value = serde_json::from_str(&deep).unwrap();
        let flat = Value::Array(vec![Value::Null; 500_000]);
        let much = format!("$..[?{}]", vec!["@==@"; 60].join("&&"));
        assert!(is_costly(&much, &deep));
        for (path, document) in [(&*much, &flat), ("$..[?@.a==1]", &deep), ("$[?@==@]", &deep)] {
            assert!(!is_costly(path, document), "{path}");
        }
    }

    #[test]
    fn paths_that_could_take_for_ever_are_refused_before_they_are_parsed() {
        for (path, remedy) in [
            ("$..*..*..*".to_owned(), "`..`"),
            ("$[?$[?$[?@==1]]]".to_owned(), "`@`"),
            (format!("${}", "[*,*]".repeat(60)), "commas"),
            (format!("$[{}*]", "*,".repeat(200)), "commas"),
            (format!("${}{}", "[?@".repeat(100), "]".repeat(100)), "8 deep"),
            (format!("$[?{}", "(".repeat(490)), "8 deep"),
        ] {
            let refused = parse(&path).unwrap_err();
            assert!(refused.contains(remedy), "{refused}");
        }
    }
}
