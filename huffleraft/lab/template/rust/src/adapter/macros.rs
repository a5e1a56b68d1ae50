//! The macros of messages.rs.

/// Declares structs that can be converted to and from JSON.
macro_rules! values {
    ($($(#[$meta:meta])* $_vis:vis struct $name:ident {
        $($(#[$field_meta:meta])* $_field_vis:vis $field:ident: $kind:ty),* $(,)?
    })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct $name {
            $($(#[$field_meta])* pub $field: $kind),*
        }

        impl json::Value for $name {
            fn to_json(&self) -> json::Json {
                json::Json::object()$(.with_value(stringify!($field), &self.$field))*
            }

            fn from_json(json: &json::Json) -> Self {
                Self { $($field: json.get(stringify!($field))),* }
            }
        }
    )*};
}

/// Declares such structs, and the enum `Message` with a variant for each.
macro_rules! messages {
    ($($(#[$meta:meta])* $_vis:vis struct $name:ident $fields:tt)*) => {
        values! { $($(#[$meta])* pub struct $name $fields)* }

        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Message {
            $($name($name)),*
        }

        impl Message {
            #[allow(dead_code)]
            pub fn term(&self) -> u64 {
                match self {
                    $(Self::$name(message) => message.term),*
                }
            }
        }

        $(impl From<$name> for Message {
            fn from(message: $name) -> Self {
                Self::$name(message)
            }
        })*

        impl json::Value for Message {
            fn to_json(&self) -> json::Json {
                match self {
                    $(Self::$name(message) => message.to_json().with_text("type", stringify!($name))),*
                }
            }

            fn from_json(json: &json::Json) -> Self {
                match json.get::<String>("type").as_str() {
                    $(stringify!($name) => Self::$name($name::from_json(json)),)*
                    other => panic!("{other} is not a type of message"),
                }
            }
        }
    };
}
