//! RDS DB instances, including Aurora.

use aws_sdk_rds::{
    Client,
    types::{DbInstance, DbInstanceStatusInfo},
};
use cloud::{
    CallError, Caller, CloudResource, Kind, Listing, MetricTarget, Service, State, Usage,
    findings::{BACKUPS, ENCRYPTION, Posture},
    firewall::Interface,
};

use crate::{
    session::Session,
    zones::{self, Page, pairs, required},
};

const RDS: Service = Service { name: "rds", per_second: 5.0, is_shared: false };
const GIB: f64 = 1_073_741_824.0;

pub(crate) async fn list(session: &Session, caller: &Caller) -> Result<Listing, CallError> {
    let all = zones::all(&|page| databases(session, caller, page), None).await?;
    all.iter()
        .map(|database| to_resource(caller, database))
        .collect::<Result<_, _>>()
        .map(Listing::of)
}

/// Maps a DB instance status to health. The status is free text; these are the values in the RDS user guide.
fn status_health(status: &str) -> State {
    match status {
        "storage-full" => {
            State::critical("state", "DB instance storage is full; increase the allocated storage")
        }
        "failed" | "restore-error" | "insufficient-capacity" => {
            State::critical("state", format!("DB instance status is {status}"))
        }
        _ if status.starts_with("incompatible-") || status.starts_with("inaccessible-") => {
            State::critical("state", format!("DB instance status is {status}"))
        }
        "upgrade-failed" | "upgrade_failed" => {
            State::warning("state", "DB instance upgrade failed")
        }
        "maintenance" => State::maintenance("RDS is applying a maintenance update"),
        "upgrading" | "rebooting" => State::maintenance(format!("DB instance is {status}")),
        "available"
        | "stopped"
        | "stopping"
        | "starting"
        | "creating"
        | "deleting"
        | "delete-precheck"
        | "backing-up"
        | "backtracking"
        | "modifying"
        | "renaming"
        | "converting-to-vpc"
        | "moving-to-vpc"
        | "resetting-master-credentials"
        | "storage-config-upgrade"
        | "storage-initialization"
        | "storage-optimization" => State::healthy(status),
        _ if status.starts_with("configuring-") => State::healthy(status),
        other => State::unrecognized("status", other),
    }
}

/// Health of replication. A read replica stays `available` after its replication has stopped.
fn replication(info: &DbInstanceStatusInfo) -> State {
    let reason = info.message().map(|message| format!(": {message}")).unwrap_or_default();
    match info.status().unwrap_or_default() {
        _ if info.normal() == Some(true) => State::default(),
        "replicating" => State::default(),
        status @ ("error" | "terminated") => {
            State::critical("replication", format!("replication has failed ({status}){reason}"))
        }
        status @ ("stopped"
        | "replication degraded"
        | "replication stop point set"
        | "replication stop point reached") => {
            State::warning("replication", format!("replica is falling behind ({status}){reason}"))
        }
        other => State::unrecognized("replication", other),
    }
}

fn to_resource(caller: &Caller, database: &DbInstance) -> Result<CloudResource, CallError> {
    let (name, status) = (
        required(database.db_instance_identifier())?,
        database.db_instance_status().unwrap_or_default(),
    );
    let state =
        database.status_infos().iter().map(replication).fold(status_health(status), State::and);
    let id = Kind::Database.id(&caller.account, &format!("{}:{name}", caller.region));
    let mut resource = CloudResource::new(Kind::Database, id, name, Ok(state));
    resource.add_attribute("zone", database.availability_zone().unwrap_or_default());
    resource.add_attribute("size", database.db_instance_class().unwrap_or_default());
    resource.add_attribute("engine", database.engine().unwrap_or_default());
    resource.tags = Some(pairs(database.tag_list().iter().map(|tag| (tag.key(), tag.value()))));
    resource.billed_as = database.db_instance_arn().map(str::to_lowercase);
    let class = match database.read_replica_source_db_instance_identifier() {
        _ if database.engine().is_some_and(|engine| engine.starts_with("aurora")) => "aurora",
        Some(_) => "replica",
        None => "database",
    };
    let capacity = database.allocated_storage().map(|size| f64::from(size) * GIB);
    resource.usage = if status == "stopped" { Usage::Stopped } else { Usage::Used };
    // The RDS API lists these engines, but their metrics are in other namespaces.
    let is_foreign = matches!(database.engine(), Some("docdb" | "neptune"));
    resource.metric_target = (status != "stopped" && !is_foreign).then(|| MetricTarget {
        class,
        handle: name.to_owned(),
        capacity,
        ..MetricTarget::default()
    });
    resource.posture = posture(database);
    Ok(resource)
}

fn posture(database: &DbInstance) -> Posture {
    let mut posture = Posture::default();
    posture.require(
        ENCRYPTION,
        database.storage_encrypted(),
        "the DB instance's storage is not encrypted",
    );
    // A replica is restored from the backups of its source.
    let source = database.read_replica_source_db_instance_identifier();
    if source.or(database.read_replica_source_db_cluster_identifier()).is_none() {
        let has_backups = database.backup_retention_period().map(|days| days > 0);
        posture.require(BACKUPS, has_backups, "the backup retention period is 0 days");
    }
    // An instance that is being created has no endpoint yet.
    if let Some(endpoint) =
        database.endpoint().filter(|_| database.publicly_accessible() != Some(false))
    {
        let groups = database.vpc_security_groups().iter();
        posture.interfaces.push(Interface {
            groups: groups.filter_map(|group| group.vpc_security_group_id.clone()).collect(),
            port: endpoint.port().and_then(|port| u16::try_from(port).ok()),
            ..Interface::default()
        });
    }
    posture
}

async fn databases(
    session: &Session,
    caller: &Caller,
    (token, _): Page,
) -> Result<(Vec<DbInstance>, Option<String>), CallError> {
    let request = |config: &_| {
        Client::new(config)
            .describe_db_instances()
            .max_records(100)
            .set_marker(token.clone())
            .send()
    };
    let page = session.call(caller, (RDS, "DescribeDBInstances"), request).await?;
    Ok((page.db_instances.unwrap_or_default(), page.marker))
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Maintenance, Unknown, Warning};

    use crate::testing::{listed, query};

    #[tokio::test]
    async fn db_instance_statuses_map_to_health() {
        let info = |normal: bool, status: &str| {
            format!(
                "<StatusInfos><DBInstanceStatusInfo><StatusType>read replication</StatusType><Normal>{normal}</Normal><Status>{status}</Status></DBInstanceStatusInfo></StatusInfos>"
            )
        };
        let rows = [
            ("available", String::new(), Healthy, "available"),
            ("stopped", String::new(), Healthy, "stopped"),
            ("storage-full", String::new(), Critical, "storage is full"),
            ("failed", String::new(), Critical, "failed"),
            ("incompatible-parameters", String::new(), Critical, "incompatible-parameters"),
            ("maintenance", String::new(), Maintenance, "maintenance"),
            ("upgrading", String::new(), Maintenance, "upgrading"),
            ("available", info(true, "replicating"), Healthy, "available"),
            ("available", info(false, "error"), Critical, "replication has failed"),
            ("available", info(false, "stopped"), Warning, "behind"),
            ("defragmenting", String::new(), Unknown, "\"defragmenting\""),
        ];
        let item = |(n, (status, more, ..)): (usize, &(&str, String, _, _))| {
            format!(
                "<DBInstance><DBInstanceIdentifier>db{n}</DBInstanceIdentifier><DBInstanceStatus>{status}</DBInstanceStatus><Engine>postgres</Engine>{more}</DBInstance>"
            )
        };
        let items: String = rows.iter().enumerate().map(item).collect();
        let listing = listed("databases", &[query("DescribeDBInstances", "DBInstances", &items)])
            .await
            .unwrap();
        assert_states(&listing.resources, rows.map(|(.., status, reason)| (status, reason)));
        assert_eq!(listing.resources[0].id.as_str(), "database:123456789012:eu-west-1:db0");
    }

    #[tokio::test]
    async fn full_storage_and_failed_replication_are_two_faults() {
        let item = "<DBInstance><DBInstanceIdentifier>db</DBInstanceIdentifier><DBInstanceStatus>storage-full</DBInstanceStatus>\
            <StatusInfos><DBInstanceStatusInfo><Status>error</Status></DBInstanceStatusInfo></StatusInfos></DBInstance>";
        let responses = [query("DescribeDBInstances", "DBInstances", item)];
        let listing = listed("databases", &responses).await.unwrap();
        assert_eq!(cloud::testing::fault_ids(&listing.resources[0]), ["state", "replication"]);
    }
}
