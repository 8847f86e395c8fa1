//! End-to-end tests of the binary: standard output, standard error and exit codes.

mod analyze;
mod certs;
mod client;
mod explain;
mod import;
mod objects;
mod offline;
mod operate;
mod profiles;
mod replay;
mod restart_lock;
mod shortcuts;
mod spellings;
mod support;
mod untrusted_server;
