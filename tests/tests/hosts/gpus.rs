//! The `gpu` source against the fake library in `nvml.c`.

use std::{fs, path::PathBuf, process::Command};

use anyhow::{Context, Result, ensure};
use bellwether_tests::eventually;
use serde_json::json;
use tempfile::TempDir;

use crate::sources::{Monitor, WAIT_TIMEOUT};

const FIRST: &str = "gpu:local:GPU-0";
const SECOND: &str = "gpu:local:GPU-1";
const SOURCE: &str = "source:local";
/// Return codes of NVML.
const DRIVER_NOT_LOADED: u64 = 9;
const GPU_IS_LOST: u64 = 15;
const RESET_REQUIRED: u64 = 16;
const VERSION_MISMATCH: u64 = 18;
const UNKNOWN_ERROR: u64 = 999;

/// The directory of the fake library and of its state.
struct Driver(TempDir);

impl Driver {
    fn library(&self) -> PathBuf {
        self.0.path().join("libfake-nvml.so")
    }

    /// The library appears in one step, because the source may be trying to load it.
    fn install(&self) -> Result<()> {
        let (built, state) = (self.0.path().join("built"), format!("-DSTATE={:?}", self.0.path()));
        let code = self.0.path().join("nvml.c");
        fs::write(&code, include_str!("nvml.c"))?;
        let output = Command::new("cc")
            .args(["-shared", "-fPIC", &state, "-o"])
            .args([&built, &code])
            .output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(fs::rename(built, self.library())?)
    }

    /// The value changes in one step, because the library reads an empty file as 0.
    fn set(&self, name: &str, value: u64) -> Result<()> {
        let written = self.0.path().join("written");
        fs::write(&written, value.to_string())?;
        Ok(fs::rename(written, self.0.path().join(name))?)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_reports_the_usage_and_faults_of_gpus() -> Result<()> {
    let driver = Driver(tempfile::tempdir()?);
    driver.install()?;
    let source = json!({"library": driver.library(), "count": 2});
    let monitor = Monitor::on_agent("gpu", source, ("libraries", &driver.library())).await?;
    let first = monitor.expect(FIRST, "HEALTHY", "gpu_usage_percent").await?;
    ensure!(
        first["resource_type"] == "GPU" && first["metrics"]["memory_usage_percent"] == 75.0,
        "{first}"
    );
    for query in [
        // The second GPU does not support it, and so has no series.
        "DCGM_FI_DEV_GPU_UTIL",
        r#"DCGM_FI_DEV_GPU_UTIL{gpu="0",UUID="GPU-0",modelName="Test GPU",instance="web1"} == 87"#,
        r#"DCGM_FI_DEV_FB_USED{gpu="1"} == 12288"#,
        r#"DCGM_FI_DEV_GPU_TEMP{gpu="1",Hostname="web1"} == 61"#,
        r#"DCGM_FI_DEV_POWER_USAGE{gpu="1"} == 250.5"#,
        r#"DCGM_FI_DEV_ECC_SBE_VOL_TOTAL{gpu="1"} == 7"#,
    ] {
        monitor.expect_series(query).await?;
    }
    driver.set("xid", 94)?;
    monitor.expect(FIRST, "WARNING", "Xid 94: contained ECC error").await?;
    driver.set("ecc", 2)?;
    driver.set("handle-error", GPU_IS_LOST)?;
    monitor.expect(FIRST, "CRITICAL", "uncorrectable ECC errors since the last reset: 2").await?;
    monitor.expect(SECOND, "CRITICAL", "fallen off the bus").await?;
    monitor.expect_series("DCGM_FI_DEV_XID_ERRORS == 94").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_or_hung_gpu_driver_has_a_reason_and_recovers() -> Result<()> {
    let driver = Driver(tempfile::tempdir()?);
    let source = json!({"library": driver.library(), "count": 3, "driver_timeout": "2s"});
    let monitor = Monitor::on_node("gpu", source).await?;
    monitor.expect(SOURCE, "UNKNOWN", "cannot load NVML").await?;
    driver.set("init-error", DRIVER_NOT_LOADED)?;
    driver.install()?;
    monitor.expect(SOURCE, "CRITICAL", "driver is not loaded").await?;
    driver.set("init-error", VERSION_MISMATCH)?;
    monitor.expect(SOURCE, "CRITICAL", "reboot to complete the upgrade").await?;
    driver.set("init-error", UNKNOWN_ERROR)?;
    monitor.expect(SOURCE, "UNKNOWN", "a container may have lost access").await?;
    driver.set("init-error", 0)?;
    monitor.expect(SOURCE, "CRITICAL", "found 2 of 3 GPUs").await?;
    monitor.expect(FIRST, "HEALTHY", "").await?;
    driver.set("hung", 1)?;
    monitor.expect(FIRST, "UNKNOWN", "the NVIDIA driver did not respond within 2s").await?;
    // The reload invalidates the handles of the call that hangs.
    driver.set("reloads", 1)?;
    driver.set("hung", 0)?;
    monitor.expect(FIRST, "HEALTHY", "").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn lasting_faults_of_a_gpu_are_seen_without_xid_events() -> Result<()> {
    let driver = Driver(tempfile::tempdir()?);
    driver.install()?;
    for (name, value) in [("handle-error", UNKNOWN_ERROR), ("excess", 5_000), ("xid", 79)] {
        driver.set(name, value)?;
    }
    let source = json!({"library": driver.library(), "keep_open": false});
    let monitor = Monitor::on_node("gpu", source).await?;
    monitor.expect(SOURCE, "CRITICAL", "cannot read GPU 1").await?;
    let first = monitor.expect(FIRST, "HEALTHY", "temperature_celsius").await?;
    ensure!(!first.to_string().contains("gpu_usage_percent"), "{first}");
    for (name, value, status, reason) in [
        ("field-144", 1, "WARNING", "faulty memory stays in use"),
        ("field-145", 1, "CRITICAL", "could not be remapped"),
        ("field-230", 2, "CRITICAL", "the machine must be rebooted"),
        ("query-error", UNKNOWN_ERROR, "CRITICAL", "the GPU does not respond"),
        ("query-error", RESET_REQUIRED, "CRITICAL", "the GPU must be reset"),
    ] {
        driver.set(name, value)?;
        monitor.expect(FIRST, status, reason).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gpu_that_is_missing_after_a_restart_is_critical_until_replaced() -> Result<()> {
    let driver = Driver(tempfile::tempdir()?);
    driver.install()?;
    let source = json!({"library": driver.library()});
    let mut monitor = Monitor::on_agent("gpu", source, ("libraries", &driver.library())).await?;
    monitor.expect(SECOND, "HEALTHY", "").await?;
    let agent = monitor.agent.as_mut().context("no agent")?;
    agent.stop().await?;
    driver.set("unlisted", 1)?;
    agent.start()?;
    monitor.expect(SECOND, "CRITICAL", "the driver no longer lists the GPU").await?;
    driver.set("replaced", 1)?;
    driver.set("unlisted", 0)?;
    monitor.expect("gpu:local:GPU-2", "HEALTHY", "").await?;
    let client = monitor.node.client();
    eventually("the replaced GPU is removed", WAIT_TIMEOUT, async || {
        let gpus = client.list("managed_by=source:local").await?;
        ensure!(gpus.len() == 2 && gpus.iter().all(|gpu| gpu["resource_id"] != SECOND), "{gpus:?}");
        Ok(())
    })
    .await
}
