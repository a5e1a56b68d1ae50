//! As much JSON as the labs need. It trusts them to write valid JSON.

mod parse;
mod value;

use std::borrow::Cow;

pub use value::Value;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Json {
    Null,
    /// A number, `true` or `false`, as it is written.
    Word(String),
    Text(String),
    List(Vec<Json>),
    Object(Vec<(Cow<'static, str>, Json)>),
}

impl Json {
    pub fn object() -> Self {
        Self::Object(Vec::new())
    }

    /// Adds a field to an object.
    pub fn with(mut self, name: &'static str, json: Json) -> Self {
        if let Self::Object(fields) = &mut self {
            fields.push((name.into(), json));
        }
        self
    }

    pub fn with_text(self, name: &'static str, text: &str) -> Self {
        self.with(name, Self::Text(text.into()))
    }

    pub fn with_value(self, name: &'static str, value: &dyn Value) -> Self {
        self.with(name, value.to_json())
    }

    /// Returns a field of an object, or its default if it is missing.
    pub fn get<T: Value>(&self, name: &str) -> T {
        T::from_json(self.field(name))
    }

    fn field(&self, name: &str) -> &Json {
        let found = self.fields().iter().find(|field| field.0 == name);
        found.map_or(&Self::Null, |field| &field.1)
    }

    fn fields(&self) -> &[(Cow<'static, str>, Json)] {
        match self {
            Self::Object(fields) => fields,
            _ => &[],
        }
    }

    fn items(&self) -> &[Json] {
        match self {
            Self::List(items) => items,
            _ => &[],
        }
    }

    pub fn into_line(self) -> String {
        let mut line = String::with_capacity(1000);
        self.write(&mut line);
        line + "\n"
    }

    fn write(&self, out: &mut String) {
        match self {
            Self::Null => out.push_str("null"),
            Self::Word(word) => out.push_str(word),
            Self::Text(text) => quote(text, out),
            Self::List(items) => {
                out.push('[');
                for (position, item) in items.iter().enumerate() {
                    out.extend((position > 0).then_some(','));
                    item.write(out);
                }
                out.push(']');
            }
            Self::Object(fields) => {
                out.push('{');
                for (position, (name, value)) in fields.iter().enumerate() {
                    out.extend((position > 0).then_some(','));
                    quote(name, out);
                    out.push(':');
                    value.write(out);
                }
                out.push('}');
            }
        }
    }
}

fn quote(text: &str, out: &mut String) {
    out.push('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' => out.extend(['\\', letter]),
            '\0'..='\x1f' => out.push_str(&format!("\\u{:04x}", letter as u32)),
            _ => out.push(letter),
        }
    }
    out.push('"');
}
