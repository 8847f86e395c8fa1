//! The `postgres` check against real PostgreSQL servers and PgBouncer.
