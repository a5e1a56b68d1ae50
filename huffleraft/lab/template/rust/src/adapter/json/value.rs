//! Converts the standard types. Sets and maps are sorted, so that equal values have equal JSON.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::hash::Hash;
use std::str::FromStr;

use crate::Json;

/// A type that a field in messages.rs can have. Null is read as the default.
pub trait Value {
    fn to_json(&self) -> Json;
    fn from_json(json: &Json) -> Self
    where
        Self: Sized;
}

fn parsed<T: FromStr>(text: &str) -> T {
    text.parse()
        .unwrap_or_else(|_| panic!("{text} does not fit the type of its field"))
}

fn sorted<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items = Vec::from_iter(items);
    items.sort();
    items
}

macro_rules! scalars {
    ($variant:ident: $($kind:ty),*) => {$(
        impl Value for $kind {
            fn to_json(&self) -> Json {
                Json::$variant(self.to_string())
            }
            fn from_json(json: &Json) -> Self {
                match json {
                    Json::$variant(text) => parsed(text),
                    _ => Self::default(),
                }
            }
        }
    )*};
}
scalars!(Word: bool, u8, u16, u32, u64, usize, i8, i16, i32, i64, isize);
scalars!(Text: String);

macro_rules! list {
    ($kind:ident, $collect:path $(, $bound:path)*) => {
        impl<T: Value $(+ $bound)*> Value for $kind<T> {
            fn to_json(&self) -> Json {
                Json::List($collect(self.iter().map(T::to_json)))
            }
            fn from_json(json: &Json) -> Self {
                json.items().iter().map(T::from_json).collect()
            }
        }
    };
}
list!(Vec, Vec::from_iter);
list!(VecDeque, Vec::from_iter);
list!(BTreeSet, Vec::from_iter, Ord);
list!(HashSet, sorted, Eq, Hash);

macro_rules! map {
    ($kind:ident $(, $bound:path)*) => {
        impl<K: ToString + FromStr $(+ $bound)*, V: Value> Value for $kind<K, V> {
            fn to_json(&self) -> Json {
                Json::Object(sorted(self.iter().map(|(k, v)| (k.to_string().into(), v.to_json()))))
            }
            fn from_json(json: &Json) -> Self {
                json.fields().iter().map(|(k, v)| (parsed(k), V::from_json(v))).collect()
            }
        }
    };
}
map!(BTreeMap, Ord);
map!(HashMap, Eq, Hash);

impl<T: Value> Value for Option<T> {
    fn to_json(&self) -> Json {
        self.as_ref().map_or(Json::Null, T::to_json)
    }
    fn from_json(json: &Json) -> Self {
        (!matches!(json, Json::Null)).then(|| T::from_json(json))
    }
}

impl<A: Value, B: Value> Value for (A, B) {
    fn to_json(&self) -> Json {
        Json::List(vec![self.0.to_json(), self.1.to_json()])
    }
    fn from_json(json: &Json) -> Self {
        let item = |position| json.items().get(position).unwrap_or(&Json::Null);
        (A::from_json(item(0)), B::from_json(item(1)))
    }
}
