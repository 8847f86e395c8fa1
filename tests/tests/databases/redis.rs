//! The `redis` check against real Redis and Valkey servers.
