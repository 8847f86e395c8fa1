//! The `mysql` check against real MySQL and MariaDB servers.
