//! The reasons, causes, stories and advice that come with a result.

mod advice;
mod causes;
mod reasons;
mod sentences;
mod stories;
mod waits;
