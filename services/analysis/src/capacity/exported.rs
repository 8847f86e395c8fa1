//! The capacities that common exporters report.
//!
//! Amounts are forecast, because a resize changes a percentage. The queries drop the labels that change while the
//! capacity stays the same, such as the node of a volume.

use series::Labels;

use crate::inventory::Inventory;

/// A capacity, as two queries whose results have the same labels.
/// The first selector of each determines which teams see its forecast.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Exported {
    pub(crate) name: &'static str,
    pub(crate) kind: &'static str,
    pub(crate) used: &'static str,
    /// Its result may also have a `device`, of which only one mount point is listed.
    pub(crate) limit: Option<&'static str>,
    /// True if `used` is the free amount, negated.
    pub(crate) is_negated_free: bool,
    /// The labels that identify a host or volume in [`Inventory::covered`].
    identity: &'static [&'static str],
}

impl Exported {
    /// True if a resource has the same usage as a metric, which is forecast instead.
    pub(crate) fn is_covered(&self, labels: &Labels, inventory: &Inventory) -> bool {
        let values: Vec<_> = self.identity.iter().map(|name| labels.get(name)).collect();
        !values.is_empty() && inventory.covered.contains(&values.join(":"))
    }
}

/// The requests of the pods that occupy a node, by cluster and resource.
pub(crate) const REQUESTS: &str = r#"sum by (cluster, resource) (
    max by (cluster, namespace, pod, container, resource) (kube_pod_container_resource_requests{resource=~"cpu|memory"})
    unless on (cluster, namespace, pod) (kube_pod_status_phase{phase=~"Succeeded|Failed"} == 1))"#;

const FILESYSTEM_SIZE: &str =
    "max by (cluster, instance, mountpoint, device) (node_filesystem_size_bytes)";
const DEFAULT: Exported =
    Exported { name: "", kind: "", used: "", limit: None, is_negated_free: false, identity: &[] };

/// All capacities. Series with a `resource_id` come from our own database checks, whose metrics are forecast instead.
pub(crate) const EXPORTED: &[Exported] = &[
    Exported {
        name: "filesystem_used_bytes",
        kind: "disk",
        used: r#"max by (cluster, instance, mountpoint) ((node_filesystem_size_bytes{
                fstype!~"zfs|devtmpfs|ramfs|overlay|squashfs|erofs|iso9660|nsfs",
                mountpoint!~"/(run|var/run|sys|var/lib/kubelet)/.+"} > 0)
            - min_over_time(node_filesystem_avail_bytes[5m]) unless node_filesystem_readonly == 1)"#,
        limit: Some(FILESYSTEM_SIZE),
        identity: &["instance"],
        ..DEFAULT
    },
    // A dataset's size shrinks when snapshots or other datasets grow, so only the free space shows the trend.
    Exported {
        name: "zfs_used_bytes",
        kind: "disk",
        used: r#"max by (cluster, instance, mountpoint) (0 - min_over_time(node_filesystem_avail_bytes{
                fstype="zfs", mountpoint!~"/(run|var/run|var/lib/kubelet)/.+"}[5m])
            unless node_filesystem_readonly{fstype="zfs"} == 1)"#,
        limit: Some(FILESYSTEM_SIZE),
        is_negated_free: true,
        ..DEFAULT
    },
    Exported {
        name: "filesystem_used_inodes",
        kind: "inodes",
        // File systems without a fixed number of inodes report a total of 0.
        used: r#"max by (cluster, instance, mountpoint) ((node_filesystem_files{
                fstype=~"ext[234]|xfs|f2fs|ufs|nfs4?", mountpoint!~"/(run|var/run|var/lib/kubelet)/.+"} > 0)
            - min_over_time(node_filesystem_files_free[5m]) unless node_filesystem_readonly == 1)"#,
        limit: Some("max by (cluster, instance, mountpoint, device) (node_filesystem_files)"),
        identity: &["instance"],
        ..DEFAULT
    },
    Exported {
        name: "windows_disk_used_bytes",
        kind: "disk",
        used: r#"max by (instance, volume) ((windows_logical_disk_size_bytes{volume!~"HarddiskVolume.*"} > 0)
            - min_over_time(windows_logical_disk_free_bytes[5m]))"#,
        limit: Some("max by (instance, volume) (windows_logical_disk_size_bytes)"),
        ..DEFAULT
    },
    Exported {
        name: "node_memory_used_bytes",
        kind: "memory",
        used: "max by (cluster, instance) (node_memory_MemTotal_bytes - min_over_time(node_memory_MemAvailable_bytes[5m]))",
        limit: Some("max by (cluster, instance) (node_memory_MemTotal_bytes)"),
        identity: &["instance"],
        ..DEFAULT
    },
    Exported {
        name: "conntrack_entries",
        kind: "connections",
        used: "max by (cluster, instance) (max_over_time(node_nf_conntrack_entries[5m]))",
        limit: Some("max by (cluster, instance) (node_nf_conntrack_entries_limit > 0)"),
        ..DEFAULT
    },
    Exported {
        name: "volume_used_bytes",
        kind: "volume",
        // A raw block volume has only a capacity, and a read-only one cannot fill up.
        used: r#"max by (cluster, namespace, persistentvolumeclaim) (
                (kubelet_volume_stats_capacity_bytes > 0) - min_over_time(kubelet_volume_stats_available_bytes[5m])
                unless kubelet_volume_stats_used_bytes + kubelet_volume_stats_available_bytes == 0)
            unless on (cluster, namespace, persistentvolumeclaim) (
                kube_persistentvolumeclaim_access_mode{access_mode="ReadOnlyMany"}
                unless ignoring (access_mode) kube_persistentvolumeclaim_access_mode{access_mode!="ReadOnlyMany"})"#,
        limit: Some("max by (cluster, namespace, persistentvolumeclaim) (kubelet_volume_stats_capacity_bytes)"),
        identity: &["cluster", "namespace", "persistentvolumeclaim"],
        ..DEFAULT
    },
    Exported {
        name: "volume_used_inodes",
        kind: "inodes",
        // CephFS has no limit, and never reports a free inode.
        used: "max by (cluster, namespace, persistentvolumeclaim) (
            kubelet_volume_stats_inodes - kubelet_volume_stats_inodes_free >= 0
            and max_over_time(kubelet_volume_stats_inodes_free[6h]) > 0)",
        limit: Some("max by (cluster, namespace, persistentvolumeclaim) (kubelet_volume_stats_inodes > 0)"),
        ..DEFAULT
    },
    Exported {
        name: "quota_used",
        kind: "quota",
        // A quota of zero forbids something; it does not run out.
        used: r#"max by (cluster, namespace, resourcequota, resource) (kube_resourcequota{type="used"}
            and ignoring (type) kube_resourcequota{type="hard"} > 0)"#,
        limit: Some(r#"max by (cluster, namespace, resourcequota, resource) (kube_resourcequota{type="hard"})"#),
        ..DEFAULT
    },
    Exported {
        name: "cluster_requests",
        kind: "requests",
        used: REQUESTS,
        limit: Some("sum by (cluster, resource) (max by (cluster, node, resource) (kube_node_status_allocatable))"),
        ..DEFAULT
    },
    Exported {
        name: "cluster_pods",
        kind: "requests",
        used: r#"count by (cluster) (max by (cluster, namespace, pod) (kube_pod_status_phase{phase=~"Pending|Running"} == 1))"#,
        limit: Some(r#"sum by (cluster) (max by (cluster, node) (kube_node_status_allocatable{resource="pods"}))"#),
        ..DEFAULT
    },
    Exported {
        name: "postgres_connections",
        kind: "connections",
        used: r#"sum by (cluster, instance) (max by (cluster, instance, datname) (pg_stat_database_numbackends{resource_id=""}))"#,
        limit: Some(
            "max by (cluster, instance) (pg_settings_max_connections - pg_settings_superuser_reserved_connections)
            or max by (cluster, instance) (pg_settings_max_connections)",
        ),
        ..DEFAULT
    },
    Exported {
        name: "postgres_size_bytes",
        kind: "size",
        used: r#"sum by (cluster, instance) (max by (cluster, instance, datname) (pg_database_size_bytes{resource_id=""}))"#,
        ..DEFAULT
    },
    Exported {
        name: "mysql_connections",
        kind: "connections",
        used: r#"max by (cluster, instance) (max_over_time(mysql_global_status_threads_connected{resource_id=""}[5m]))"#,
        limit: Some("max by (cluster, instance) (mysql_global_variables_max_connections)"),
        ..DEFAULT
    },
    Exported {
        name: "redis_connections",
        kind: "connections",
        used: r#"max by (cluster, instance) (max_over_time(redis_connected_clients{resource_id=""}[5m]))"#,
        limit: Some("max by (cluster, instance) (redis_max_clients or redis_config_maxclients)"),
        ..DEFAULT
    },
    Exported {
        name: "redis_used_bytes",
        kind: "memory",
        // A cache is meant to be full, and a `maxmemory` of 0 is no limit.
        used: r#"max by (cluster, instance) (redis_memory_used_bytes{resource_id=""})
            unless on (cluster, instance) redis_instance_info{maxmemory_policy=~"(allkeys|volatile)-.*"}"#,
        limit: Some("max by (cluster, instance) (redis_memory_max_bytes > 0)"),
        ..DEFAULT
    },
];
