//! etcd at its defaults as the system under test. A write is a put.

use anyhow::{Context, Result, ensure};
use tonic::transport::Channel;

use super::{
    faults::{SlowDisk, Tracer},
    subject::Subject,
    writers::{Key, Store},
};
use crate::{
    peer::etcd::{self, cluster::Cluster},
    wire::etcd::kv_client::KvClient,
};

impl Subject for Cluster {
    type Store = Puts;

    fn store(&self) -> Puts {
        // The benchmark generated these URLs, so they are valid.
        Puts(self.members.iter().filter_map(|member| member.client().ok()).collect())
    }

    async fn leader(&self) -> Result<(usize, u64)> {
        Ok((Self::leader(self).await?.0, 1))
    }

    fn pid(&self, node: usize) -> Result<u32> {
        Ok(self.members[node].process.pid())
    }

    fn kill(&mut self, node: usize) -> Result<()> {
        self.members[node].process.kill()
    }

    async fn transfer_leadership(&mut self, _node: usize) -> Result<()> {
        self.move_leader().await.map(drop)
    }

    async fn recover(&mut self, node: usize) -> Result<()> {
        if self.members[node].process.has_exited()? {
            self.members[node].restart(&[])?;
        }
        self.members[node].ready().await
    }

    /// Restarts the member under strace. etcd uses many threads, and attaching to all of them would slow down every
    /// system call.
    async fn slow_down(&mut self, node: usize, slow_disk: &SlowDisk) -> Result<Option<Tracer>> {
        self.members[node].process.stop().await?;
        self.members[node].restart(&slow_disk.wrapper())?;
        self.members[node].ready().await?;
        self.make_leader(node).await?;
        let (leader, _) = Self::leader(self).await?;
        ensure!(leader == node, "etcd did not transfer leadership to the requested member");
        Ok(None)
    }

    async fn leaders(&self, _hurt: usize) -> Result<Vec<Option<usize>>> {
        Ok(vec![self.current_leader().await])
    }

    async fn missed(&self) -> Result<u64> {
        Ok(0)
    }
}

/// Clients for all members.
#[derive(Clone)]
pub(super) struct Puts(Vec<KvClient<Channel>>);

impl Store for Puts {
    fn nodes(&self) -> usize {
        self.0.len()
    }

    async fn write(&self, node: usize, key: Key, number: u64) -> Result<u64> {
        let mut client = self.0[node].clone();
        let value = number.to_string().into_bytes();
        Ok(etcd::put(&mut client, name(key).as_bytes(), value).await?.try_into()?)
    }

    async fn read(&self, node: usize, key: Key) -> Result<u64> {
        let mut client = self.0[node].clone();
        let found = etcd::get(&mut client, name(key).as_bytes()).await?;
        let kv =
            found.kvs.first().with_context(|| format!("key {} not found in etcd", name(key)))?;
        Ok(kv.mod_revision.try_into()?)
    }
}

fn name(key: Key) -> String {
    format!("bench:{}-{}", key.stream, key.slot)
}
