//! The health rules of `mysql` checks.

crate::rules::rules! {
    GALERA_QUORUM = "galera_quorum", Duration, "never", "0s", "Time for which a Galera node has been outside the primary component.";
    CONNECTIONS = "connections", Percent, "80", "95", "Share of the allowed connections in use, in percent.";
    REPLICA_STOPPED = "replica_stopped", Duration, "never", "1m", "Time for which a replica has not applied changes.";
    REPLICA_DISCONNECTED = "replica_disconnected", Duration, "never", "1m", "Time for which a replica has had no connection to a source.";
    REPLICA_LAG = "replica_lag", Duration, "30s", "5m", "Lag of a replica, beyond its configured delay.";
    GALERA_SYNC = "galera_sync", Duration, "0s", "never", "Time for which a Galera node has been a donor or joiner.";
    BLOCKING = "blocking", Duration, "30s", "never", "Longest wait of a statement for a lock.";
    PURGE_LAG = "purge_lag", Count, "1000000", "never", "Length of InnoDB's history list: the transactions whose old rows are not yet purged.";
    OLD_TRANSACTION = "old_transaction", Duration, "1h", "never", "Age of the oldest open transaction.";
}
