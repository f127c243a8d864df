//! The reasons, causes, stories and advice that come with a result.

mod advice;
mod causes;
mod outage_reasons;
mod reasons;
mod sentences;
mod stories;
