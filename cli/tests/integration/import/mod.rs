//! The files and options that users give: scenarios, settings and logs.

mod harmful_edits;
mod hostile;
mod inputs;
mod limits;
mod logs;
mod overrides;
mod public_files;
mod saved_files;
mod settings;
mod users_file;
