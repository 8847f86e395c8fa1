//! Runs the example Python consumer in `deploy/examples` as a user would.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    process::{Command, Stdio},
};

use anyhow::{Result, ensure};
use bellwether_tests::{
    broker::Broker, component::root, consumer::Consumer, control::skip, eventually,
};

use super::support::WAIT_TIMEOUT;

/// Checks that the example prints each event once, from a topic with `wanted` events for distinct resources.
pub(crate) async fn prints_each_event_once(
    broker: &Broker,
    topic: &str,
    wanted: usize,
) -> Result<()> {
    let python = match Consumer::available() {
        Ok(python) => python,
        Err(reason) => {
            skip("pulsar-client", &reason.to_string());
            return Ok(());
        }
    };
    let directory = tempfile::tempdir()?;
    let printed = directory.path().join("events");
    let mut command = Command::new(python);
    command.arg(root().join("deploy/examples/consumer.py")).arg(broker.url());
    command.arg(format!("persistent://public/default/{topic}")).current_dir(directory.path());
    let mut consumer = command.stdin(Stdio::null()).stdout(File::create(&printed)?).spawn()?;
    let all = eventually("the example prints every event", WAIT_TIMEOUT, async || {
        let text = fs::read_to_string(&printed)?;
        let count = text.lines().count();
        ensure!(count >= wanted, "{count} of {wanted}");
        Ok(text)
    })
    .await;
    consumer.kill()?;
    consumer.wait()?;
    let all = all?;
    let resources: BTreeSet<_> = all.lines().map(|line| line.split(' ').nth(1)).collect();
    ensure!(resources.len() == wanted, "{} resources in {wanted} events:\n{all}", resources.len());
    Ok(())
}
