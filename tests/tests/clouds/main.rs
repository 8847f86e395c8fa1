//! Clouds as sources of resources: the real binary before moto, gcplocal and an Azure of our own.

mod bad_input;
mod manual;
mod money;
mod scene;
mod states;
