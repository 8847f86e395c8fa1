//! End-to-end tests of the binary: standard output, standard error and exit codes.

mod client;
mod elsewhere;
mod offline;
mod replay;
mod support;
