//! Detection of a tampered audit log.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::Config;

use crate::SecuredNode;

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_byte_is_detected_with_its_entry() -> Result<()> {
    let secured_node = SecuredNode::start(&Config::new().extra("auth: {}")).await?;
    let node = &secured_node.node;
    for name in ["b", "c", "d"] {
        node.token(&["--role", "viewer", name])?;
    }
    let (exported, path) =
        (node.cli_via_socket(&["audit", "export"])?, node.dir().join("audit.jsonl"));
    let verify = || node.cli(&["audit", "verify", "audit.jsonl"]);
    fs::write(&path, &exported)?;
    ensure!(verify()?.status.success(), "{exported}");
    fs::write(&path, exported.replace("\"name\":\"c\"", "\"name\":\"e\""))?;
    let found = verify()?;
    let stderr = String::from_utf8_lossy(&found.stderr);
    ensure!(
        found.status.code() == Some(1) && stderr.contains("meta: entry 3 was changed"),
        "{stderr}"
    );
    Ok(())
}
