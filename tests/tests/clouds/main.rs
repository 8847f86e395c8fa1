//! End-to-end tests of cloud discovery, against moto, gcplocal and our own Azure mock.

mod bad_input;
mod manual;
mod money;
mod scene;
mod states;
