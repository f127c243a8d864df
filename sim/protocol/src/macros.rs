//! Macros that declare the crate's id types and named enums.

/// Declares an enum whose variants have a name, with `ALL`, `NAMES`, `name`, `Display` and `FromStr`.
///
/// The literal after the enum's name describes it in errors. A variant can have aliases after `|`.
#[macro_export]
macro_rules! named_enum {
    ($(#[$meta:meta])* pub enum $enum:ident: $kind:literal {
        $($(#[$doc:meta])* $variant:ident = $name:literal $(| $alias:literal)*,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum $enum {
            $($(#[$doc])* $variant,)*
        }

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

/// Lets each of these newtypes index a `Vec`.
macro_rules! index_types {
    ($($name:ident),*) => {$(
        impl $name {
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
