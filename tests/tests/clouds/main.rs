//! End-to-end tests of cloud discovery, against moto, gcplocal and our own Azure mock.

mod actions;
mod bad_input;
mod cost;
mod fixture;
mod manual;
mod optional;
mod states;
