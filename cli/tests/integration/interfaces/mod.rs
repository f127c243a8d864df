//! Each command once, and the other ways in: the Rust library, the playground and real brokers.

mod agreement;
mod commands;
mod facade;
mod live;
mod maven;
mod play;
mod reproduce;
