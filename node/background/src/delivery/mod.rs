//! Outgoing e-mail, signed HTTP posts and spreadsheet files.

pub mod dead_letters;
pub mod email;
pub mod http_post;
pub mod limits;
pub(crate) mod model_client;
pub mod personal_reports;
pub mod report_columns;
pub mod report_files;
pub mod smtp;
pub mod spreadsheet;
