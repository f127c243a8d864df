//! Macros that declare the crate's id types, named enums and values.

/// Declares an enum whose variants have a name, with `ALL`, `NAMES`, `name`, `Display` and `FromStr`.
/// serde and the JSON Schema use the same names.
///
/// The literal after the enum's name describes it in errors. A variant can have aliases after `|`.
///
/// ```text
/// named_enum! {
///     pub enum Acks: "value of acks" {
///         Leader = "1",
///         All = "all" | "-1",
///     }
/// }
/// ```
#[macro_export]
macro_rules! named_enum {
    ($(#[$meta:meta])* pub enum $enum:ident: $kind:literal {
        $($(#[$doc:meta])* $variant:ident = $name:literal $(| $alias:literal)*,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Deserialize, serde::Serialize)]
        pub enum $enum {
            $($(#[$doc])* #[serde(rename = $name $(, alias = $alias)*)] $variant,)*
        }

        $crate::inline_schema!([] $enum: { "type": "string", "enum": ([$($name $(, $alias)*),*].as_slice()) });

        impl $enum {
            const COUNT: usize = [$($name),*].len();
            /// All variants, in the order of their declaration.
            pub const ALL: [$enum; $enum::COUNT] = [$($enum::$variant),*];
            /// The names of [`Self::ALL`].
            pub const NAMES: [&'static str; $enum::COUNT] = [$($name),*];

            /// Returns its name in scenarios and reports.
            pub const fn name(self) -> &'static str {
                Self::NAMES[self as usize]
            }
        }

        impl std::fmt::Display for $enum {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.name())
            }
        }

        impl std::str::FromStr for $enum {
            type Err = $crate::UnknownName;

            fn from_str(name: &str) -> Result<Self, Self::Err> {
                match name {
                    $($name $(| $alias)* => Ok($enum::$variant),)*
                    _ => Err($crate::UnknownName { kind: $kind, name: name.into(), expected: &Self::NAMES }),
                }
            }
        }
    };
}

/// Declares a [`named_enum!`] from rows of a variant, its name and its description.
#[macro_export]
macro_rules! described_enum {
    ($(#[$meta:meta])* pub enum $enum:ident: $kind:literal; $($variant:ident, $name:literal, $description:literal;)*) => {
        $crate::named_enum! {
            $(#[$meta])*
            pub enum $enum: $kind {
                $(#[doc = $description] $variant = $name,)*
            }
        }

        impl $enum {
            /// Returns its explanation in reports and reference pages.
            pub const fn description(self) -> &'static str {
                match self {
                    $($enum::$variant => $description,)*
                }
            }
        }
    };
}

/// Implements `Deserialize`, `Serialize` and `JsonSchema` for a type that is one number or string.
///
/// `read` has match arms over a [`Value`](crate::value::Value); any other value is an error.
/// `write` converts the type to a `Value`, and `schema` is its JSON Schema. The brackets after `impl` hold the
/// generic parameters. The caller must import `Value` and `ValueError`. `value.rs` has several examples.
#[macro_export]
macro_rules! scalar {
    (
        impl [$($generics:tt)*] $type:ty;
        read { $($pattern:pat $(if $guard:expr)? => $read:expr,)+ }
        write |$this:ident| $write:expr;
        schema $schema:tt
    ) => {
        impl<'de, $($generics)*> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let read = |value: Value| -> Result<Self, ValueError> {
                    match value {
                        $($pattern $(if $guard)? => $read,)+
                        #[allow(unreachable_patterns)]
                        _ => Err(ValueError::WrongType),
                    }
                };
                read(Value::deserialize(deserializer)?).map_err(serde::de::Error::custom)
            }
        }

        impl<$($generics)*> serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let $this = self;
                let value: Value = $write;
                value.serialize(serializer)
            }
        }

        $crate::inline_schema!([$($generics)*] $type: $schema);
    };
}

/// Implements `JsonSchema` with a literal schema. The brackets hold the type's generic parameters, if any.
#[macro_export]
macro_rules! inline_schema {
    ([$($generics:tt)*] $type:ty: $schema:tt) => {
        impl<$($generics)*> schemars::JsonSchema for $type {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                std::any::type_name::<Self>().into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!($schema)
            }
        }
    };
}

/// Lets each of these newtypes index a `Vec`.
macro_rules! index_types {
    ($($name:ident),*) => {$(
        impl $name {
            /// Returns the number as a position in a slice.
            #[inline]
            pub fn index(self) -> usize {
                self.0 as usize
            }
        }

        impl<T> std::ops::Index<$name> for Vec<T> {
            type Output = T;

            #[inline]
            fn index(&self, id: $name) -> &T {
                &self[id.index()]
            }
        }

        impl<T> std::ops::IndexMut<$name> for Vec<T> {
            #[inline]
            fn index_mut(&mut self, id: $name) -> &mut T {
                &mut self[id.index()]
            }
        }
    )*};
}

/// Implements `Serialize` for each type by serialising another value.
///
/// For example, `serialize_as! { Formula: |formula| formula.name(); }` writes a formula as its name.
#[macro_export]
macro_rules! serialize_as {
    ($($type:ty: |$this:ident| $value:expr;)*) => {$(
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let $this = self;
                serde::Serialize::serialize(&$value, serializer)
            }
        }
    )*};
}
