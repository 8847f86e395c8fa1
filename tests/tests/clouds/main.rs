//! End-to-end tests of cloud discovery, against moto, gcplocal and our own Azure mock.

mod actions;
mod bad_input;
mod cost;
mod drift;
mod fixture;
mod manual;
mod optional;
mod states;
