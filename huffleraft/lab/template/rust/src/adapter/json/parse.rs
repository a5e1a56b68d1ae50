//! Reads JSON. Each function removes what it has read from `rest`.

use std::iter::from_fn;

use crate::Json;

impl Json {
    pub fn parse(mut line: &str) -> Self {
        value(&mut line).expect("an event is an object")
    }
}

/// Reads the next value, or the end of a list or an object.
fn value(rest: &mut &str) -> Option<Json> {
    *rest = rest.trim_start_matches([' ', ',', ':']);
    let length = rest.find([' ', ',', '"', '[', ']', '{', '}'])?;
    Some(match take(rest, length.max(1)) {
        "]" | "}" => return None,
        "[" => Json::List(from_fn(|| value(rest)).collect()),
        "{" => {
            let mut fields = Vec::new();
            while let Some(Json::Text(name)) = value(rest) {
                fields.push((name.into(), value(rest)?));
            }
            Json::Object(fields)
        }
        "\"" => Json::Text(text(rest)?),
        "null" => Json::Null,
        word => Json::Word(word.into()),
    })
}

fn text(rest: &mut &str) -> Option<String> {
    let mut text = String::new();
    loop {
        text += take(rest, rest.find(['"', '\\'])?);
        let mut escaped = Vec::new(); // One character can take two escapes.
        while rest.starts_with('\\') {
            escaped.push(match take(rest, 2).as_bytes()[1] {
                b'b' => 8,
                b't' => 9,
                b'n' => 10,
                b'f' => 12,
                b'r' => 13,
                b'u' => u16::from_str_radix(take(rest, 4), 16).ok()?,
                other => other.into(),
            });
        }
        if escaped.is_empty() {
            take(rest, 1);
            return Some(text);
        }
        text += &String::from_utf16_lossy(&escaped);
    }
}

fn take<'a>(rest: &mut &'a str, length: usize) -> &'a str {
    let (taken, left) = rest.split_at(length);
    *rest = left;
    taken
}
