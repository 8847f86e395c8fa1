//! Detection of a tampered audit log.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::Config;

use crate::Guarded;

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_byte_is_named() -> Result<()> {
    let guarded = Guarded::start(&Config::new().extra("auth: {}")).await?;
    let node = &guarded.node;
    for name in ["b", "c", "d"] {
        node.token(&["--role", "viewer", name])?;
    }
    let (whole, path) = (node.locally(&["audit", "export"])?, node.dir().join("audit.jsonl"));
    let verify = || node.cli(&["audit", "verify", "audit.jsonl"]);
    fs::write(&path, &whole)?;
    ensure!(verify()?.status.success(), "{whole}");
    fs::write(&path, whole.replace("\"name\":\"c\"", "\"name\":\"e\""))?;
    let found = verify()?;
    let told = String::from_utf8_lossy(&found.stderr);
    ensure!(found.status.code() == Some(1) && told.contains("meta: entry 3 was changed"), "{told}");
    Ok(())
}
