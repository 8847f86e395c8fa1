//! Hosts, proxies, etcd and DNS. The steps of each test are in `scenarios/`.

use anyhow::Result;

use crate::scenario;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs node_exporter"]
async fn integration_profiles_node_pages_once_for_each_fault() -> Result<()> {
    scenario::run("node", &["node-exporter"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx"]
async fn integration_profiles_nginx_pages_once_for_each_fault() -> Result<()> {
    scenario::run("nginx", &["nginx"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs HAProxy"]
async fn integration_profiles_haproxy_pages_once_for_each_fault() -> Result<()> {
    scenario::run("haproxy", &["haproxy"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs etcd"]
async fn integration_profiles_etcd_pages_once_for_each_fault() -> Result<()> {
    scenario::run("etcd", &["etcd", "nftables"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs CoreDNS"]
async fn integration_profiles_coredns_pages_once_for_each_fault() -> Result<()> {
    scenario::run("coredns", &["coredns"]).await
}
