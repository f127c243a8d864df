//! Turns a panic of one run into a value.
//!
//! `catch_unwind` does not return the place of a panic. So a panic hook stores the place and the message for the
//! thread. Outside [`catch_panic`], the hook prints panics as usual.

use std::cell::RefCell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

/// The number of components at the end of a path that a location keeps, as in `src/execution/panic.rs`.
const PATH_COMPONENTS: usize = 3;

/// A panic that was caught.
#[derive(Default)]
pub(crate) struct Panic {
    /// `FILE:LINE`, with the last three components of the path.
    pub location: String,
    pub message: String,
}

thread_local! {
    /// Is `Some` while this thread is in [`catch_panic`].
    static CAUGHT: RefCell<Option<Panic>> = const { RefCell::new(None) };
}

/// Returns a panic of `call` instead of printing it: thousands of runs may have the same one.
pub(crate) fn catch_panic<T>(call: impl FnOnce() -> T) -> Result<T, Panic> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            CAUGHT.with_borrow_mut(|caught| match (caught, info.location()) {
                (Some(caught), Some(at)) => {
                    caught.location = format!("{}:{}", short_path(at.file()), at.line());
                    caught.message = info.payload_as_str().unwrap_or_default().to_owned();
                }
                _ => print(info),
            });
        }));
    });

    CAUGHT.set(Some(Panic::default()));
    let result = panic::catch_unwind(AssertUnwindSafe(call));
    let caught = CAUGHT.take().unwrap_or_default();
    result.map_err(|_| caught)
}

/// Returns the end of a path. The whole path of a dependency is absolute, and differs between machines.
fn short_path(path: &str) -> String {
    let components: Vec<&str> = path.split(['/', '\\']).collect();
    components[components.len().saturating_sub(PATH_COMPONENTS)..].join("/")
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_panic_has_its_message_and_place() {
        let caught = super::catch_panic(|| panic!("as planned")).err().unwrap();
        assert_eq!(caught.message, "as planned");
        assert!(caught.location.starts_with("src/execution/panic.rs:"));
    }
}
