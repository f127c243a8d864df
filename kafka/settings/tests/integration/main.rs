//! Tests of the importer of settings.

mod client_files;
mod folders;
mod in_force;
mod stated_cluster;
mod unused_settings;
