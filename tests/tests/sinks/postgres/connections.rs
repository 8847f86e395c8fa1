//! The sink without a node, for the orders of events that a cluster produces only by chance.

use std::{collections::BTreeMap, fs, sync::Arc};

use anyhow::{Context, Result};
use bellwether_tests::databases::Server;
use kit::{
    sink::{Batch, Connection, EventSink, Gap, Resources, SinkContext, SinkCursor, SinkError},
    testing::{batch, cluster},
};
use model::{
    Kinds, Offset, Resource, ResourceId, ShardId, WallTime,
    decode::Problems,
    event::ClusterIdentity,
    kind::Kind,
    spec::{Defaults, Origin, SpecDecoder},
};
use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use super::{keys, start};

const SHARD: ShardId = ShardId(0);
const OFFSETS: &str =
    "SELECT array_agg(event_offset ORDER BY event_offset) FROM infrastructure_events";
const NAMES: &str = "SELECT array_agg(name ORDER BY name) FROM infrastructure_resources";
static KINDS: [Kind; 1] = kit::descriptions(&[checks::push::KIND]);

/// The resources of a cluster with one shard.
#[derive(Default)]
struct Replica(Mutex<BTreeMap<ResourceId, Arc<Resource>>>);

impl Resources for Replica {
    fn of_shard(&self, _: ShardId) -> Vec<Arc<Resource>> {
        self.0.lock().values().cloned().collect()
    }

    fn get(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.0.lock().get(id).cloned()
    }
}

impl Replica {
    /// Declares `host:nNUMBER`, with a name that is not validated.
    fn declare(&self, number: u32, name: &str) {
        let (defaults, secrets) = (&Defaults::default(), &Default::default());
        let (kinds, origin) = (Kinds::new(&KINDS), Origin::Api);
        let decoder = SpecDecoder { kinds, defaults, origin, node: "n1", region: None, secrets };
        let declaration =
            json!({"type": "HOST", "name": format!("n{number}"), "check": {"push": {"ttl": "1h"}}});
        let mut spec = decoder.decode(&declaration, "", None, &Problems::default()).expect("valid");
        spec.name = name.to_owned();
        let resource = Resource::detached(Arc::new(spec));
        self.0.lock().insert(resource.id().clone(), Arc::new(resource));
    }
}

async fn open(
    server: &Server,
    cluster: ClusterIdentity,
    replica: &Arc<Replica>,
) -> Result<Arc<dyn EventSink>> {
    open_with(keys(server), cluster, replica).await
}

async fn open_with(
    mut keys: Value,
    cluster: ClusterIdentity,
    replica: &Arc<Replica>,
) -> Result<Arc<dyn EventSink>> {
    (keys["schema"], keys["retention"]) = (json!("public"), json!("1h"));
    keys["max_connections"] = json!(2);
    let (client, resources) = (Arc::new(client::Client::unrestricted()?), Arc::clone(replica));
    let context = SinkContext { name: "postgres".into(), cluster, shards: 1, client, resources };
    Ok(sink_postgres::KIND.open(&keys, context).await?)
}

fn cursor() -> SinkCursor {
    SinkCursor { session: 1, ..SinkCursor::default() }
}

async fn take_over(sink: &dyn EventSink) -> Result<Box<dyn Connection + '_>, SinkError> {
    let mut connection = sink.connect(SHARD).await?;
    connection.read(&cursor()).await?;
    Ok(connection)
}

/// Builds events of the year 3000, which never expire.
fn events(offsets: impl IntoIterator<Item = u64>) -> Batch {
    let mut batch = batch(SHARD.0, offsets);
    batch.events.iter_mut().for_each(|event| event.time = WallTime(32_503_680_000_000));
    batch
}

async fn write(connection: &mut (dyn Connection + '_), batch: &Batch) -> Result<u64, SinkError> {
    connection.send(batch).await?;
    Ok(connection.receipt().await?.offset.0)
}

fn assert_fails<T>(result: Result<T, SinkError>, expected: &str) {
    let message = result.err().map(|error| error.to_string()).unwrap_or_default();
    assert!(message.contains(expected), "expected {expected:?} in {message:?}");
}

async fn a_deposed_leader_can_neither_write_nor_take_the_cursor_back(
    server: &Server,
) -> Result<()> {
    let (stale, current) = (Arc::new(Replica::default()), Arc::new(Replica::default()));
    stale.declare(1, "stale");
    current.declare(1, "current");
    let old = open(server, cluster(1, 1), &stale).await?;
    let new = open(server, cluster(1, 1), &current).await?;
    let mut writing = take_over(&*old).await?;
    assert_eq!(write(&mut *writing, &events(1..=7)).await?, 7);
    let mut paused = old.connect(SHARD).await?;

    let mut successor = new.connect(SHARD).await?;
    assert_eq!(successor.read(&cursor()).await?.held.offset, Offset(7));
    assert_fails(write(&mut *writing, &events(8..=9)).await, "has another writer");
    assert_fails(paused.read(&cursor()).await, "has another writer");
    assert_eq!(server.run(NAMES).await?, "{current}");
    assert_eq!(write(&mut *successor, &events([8])).await?, 8);
    assert_eq!(server.run(OFFSETS).await?, "{1,2,3,4,5,6,7,8}");
    Ok(())
}

async fn the_tables_of_another_or_a_restored_cluster_are_rejected(server: &Server) -> Result<()> {
    let replica = Arc::default();
    take_over(&*open(server, cluster(1, 5), &replica).await?).await?;
    let (other, earlier) = (cluster(2, 5), cluster(1, 4));
    assert_fails(take_over(&*open(server, earlier, &replica).await?).await, "was restored");
    let other = open(server, other, &replica).await?;
    assert_fails(take_over(&*other).await, "belong to the cluster");
    server.run("TRUNCATE bellwether_cursors").await?;
    Ok(take_over(&*other).await.map(drop)?)
}

async fn a_gap_causes_a_full_copy_that_spares_foreign_rows(server: &Server) -> Result<()> {
    let replica = Arc::new(Replica::default());
    (0..2_100).for_each(|n| replica.declare(n, "before"));
    let sink = open(server, cluster(1, 1), &replica).await?;
    let mut connection = take_over(&*sink).await?;
    assert_eq!(server.run("SELECT count(*) FROM infrastructure_resources").await?, "2100");
    let foreign = "INSERT INTO infrastructure_resources (resource_id, resource_type, name) \
        VALUES ('host:theirs', 'HOST', 'foreign') RETURNING health_status, created_at <= now()";
    assert_eq!(server.run(foreign).await?, "unknown\tt");

    replica.0.lock().clear();
    replica.declare(9, "after");
    let gap = Gap { from: Offset(1), to: Offset(4), time: WallTime(32_503_680_000_000) };
    write(&mut *connection, &Batch { gap: Some(gap), ..events([5]) }).await?;
    assert_eq!(server.run(NAMES).await?, "{after,foreign}");
    assert_eq!(server.run(OFFSETS).await?, "{4,5}");
    Ok(())
}

async fn nul_and_overlong_text_are_stored(server: &Server) -> Result<()> {
    let replica = Arc::new(Replica::default());
    replica.declare(1, &format!("a\0{}", "é".repeat(300)));
    let sink = open(server, cluster(1, 1), &replica).await?;
    let mut batch = events([1]);
    batch.events[0].reason = "'\t\n\0\\u0000".to_owned();
    write(&mut *take_over(&*sink).await?, &batch).await?;
    let stored = "SELECT ascii(substr(name, 2)), length(name), extract(epoch FROM time)::bigint, \
        replace(event #>> '{data,infrastructure_status,reason}', chr(65533), '?') \
        FROM infrastructure_resources, infrastructure_events";
    assert_eq!(server.run(stored).await?, "65533\t200\t32503680000\t'\t\n?\\u0000");
    Ok(())
}

async fn expired_events_are_pruned_except_the_last_of_a_shard(server: &Server) -> Result<()> {
    let sink = open(server, cluster(1, 1), &Arc::default()).await?;
    let mut mixed = batch(SHARD.0, 1..=4);
    mixed.events[1] = events([2]).events.pop().context("one event")?;
    write(&mut *take_over(&*sink).await?, &mixed).await?;
    let progress = sink.connect(SHARD).await?.read(&cursor()).await?;
    assert_eq!(progress.held.offset, Offset(4));
    assert_eq!(server.run(OFFSETS).await?, "{2,4}");
    Ok(())
}

async fn a_rejected_batch_is_explained_and_leaves_nothing_behind(server: &Server) -> Result<()> {
    let replica = Arc::new(Replica::default());
    let sink = open(server, cluster(1, 1), &replica).await?;
    let full = "CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'; \
        CREATE TRIGGER t BEFORE INSERT ON infrastructure_resources FOR EACH ROW EXECUTE FUNCTION fail()";
    let constraint = "ALTER TABLE infrastructure_resources ADD CONSTRAINT c CHECK (name = '')";
    for (fault, remedy, cure) in [
        (full, "free disk space", "DROP FUNCTION fail CASCADE"),
        (
            constraint,
            "constraint or trigger",
            "ALTER TABLE infrastructure_resources DROP CONSTRAINT c",
        ),
        (
            "ALTER TABLE infrastructure_events ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY",
            "add a policy",
            "ALTER TABLE infrastructure_events DISABLE ROW LEVEL SECURITY",
        ),
        (
            "REVOKE INSERT ON infrastructure_events FROM sink",
            "grant the",
            "GRANT ALL ON infrastructure_events TO sink",
        ),
    ] {
        replica.0.lock().clear();
        let mut connection = take_over(&*sink).await?;
        server.run(fault).await?;
        replica.declare(1, "one");
        assert_fails(write(&mut *connection, &events([1])).await, remedy);
        assert_eq!(server.run(OFFSETS).await?, "");
        server.run(cure).await?;
    }
    assert_eq!(write(&mut *take_over(&*sink).await?, &events([1])).await?, 1);
    Ok(())
}

async fn a_read_only_server_is_reported_and_existing_tables_need_no_create(
    server: &Server,
) -> Result<()> {
    take_over(&*open(server, cluster(1, 1), &Arc::default()).await?).await?;
    server.run("REVOKE CREATE ON SCHEMA public FROM sink, PUBLIC").await?;
    server.run("ALTER ROLE sink SET default_transaction_read_only = on").await?;
    let sink = open(server, cluster(1, 1), &Arc::default()).await?;
    assert_fails(take_over(&*sink).await, "set `address` to the primary");
    // Only a new session sees this, as after a failover behind a DNS name.
    server.run("ALTER ROLE sink RESET ALL").await?;
    assert_eq!(write(&mut *take_over(&*sink).await?, &events([1])).await?, 1);
    Ok(())
}

async fn a_client_certificate_replaces_the_password_and_can_be_renewed(
    server: &mut Server,
) -> Result<()> {
    let [ca_file, cert_file, key_file] =
        ["clients.pem", "sink.pem", "sink.key"].map(|name| server.path(name));
    let (ca_key, key) = (KeyPair::generate()?, KeyPair::generate()?);
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    fs::write(&ca_file, ca.self_signed(&ca_key)?.pem())?;
    fs::write(&key_file, key.serialize_pem())?;
    let issuer = Issuer::new(ca, ca_key);
    let issue = |user: &str| {
        let mut certificate = CertificateParams::default();
        certificate.distinguished_name.push(DnType::CommonName, user);
        anyhow::Ok(fs::write(&cert_file, certificate.signed_by(&key, &issuer)?.pem())?)
    };
    let access = "host all postgres 127.0.0.1/32 trust\nhostssl all sink 127.0.0.1/32 cert\n";
    fs::write(server.data_dir().join("pg_hba.conf"), access)?;
    server.restart_with(&["ssl_ca_file=../clients.pem"]).await?;
    let keys = json!({
        "address": server.address(), "user": "sink", "database": "postgres", "ca_file": server.ca_file(),
        "client_cert_file": cert_file, "client_key_file": key_file,
    });

    issue("another")?;
    let sink = open_with(keys, cluster(1, 1), &Arc::default()).await?;
    assert_fails(take_over(&*sink).await, "certificate authentication failed");
    issue("sink")?;
    assert_eq!(write(&mut *take_over(&*sink).await?, &events([2])).await?, 2);
    Ok(())
}

/// The cases share a server, because starting one takes longer than any of them.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL; run `make test-integration AREA=sinks`"]
async fn integration_sinks_connections_are_fenced_atomic_and_survive_bad_input() -> Result<()> {
    let Some(mut server) = start().await? else { return Ok(()) };
    let empty = "DROP TABLE infrastructure_resources, infrastructure_events, bellwether_cursors";
    a_deposed_leader_can_neither_write_nor_take_the_cursor_back(&server).await?;
    server.run(empty).await?;
    the_tables_of_another_or_a_restored_cluster_are_rejected(&server).await?;
    server.run(empty).await?;
    a_gap_causes_a_full_copy_that_spares_foreign_rows(&server).await?;
    server.run(empty).await?;
    nul_and_overlong_text_are_stored(&server).await?;
    server.run(empty).await?;
    expired_events_are_pruned_except_the_last_of_a_shard(&server).await?;
    server.run(empty).await?;
    a_rejected_batch_is_explained_and_leaves_nothing_behind(&server).await?;
    server.run(empty).await?;
    a_read_only_server_is_reported_and_existing_tables_need_no_create(&server).await?;
    a_client_certificate_replaces_the_password_and_can_be_renewed(&mut server).await
}
