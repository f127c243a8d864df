//! The pages agree with the program and with the stored runs.

mod bugs;
mod evidence;
mod kafka_19996;
mod links;
mod onset;
mod page;
mod readme;
mod testing_guide;
mod tour;
