//! Temperatures, judged by the limits that each chip reports (the kernel's Documentation/hwmon/sysfs-interface.rst).

use std::{fs, ops::Range, sync::Arc, time::Duration};

use model::details::Table;
use serde_json::json;

use super::{
    periodic::{Background, blocking},
    rules::Rule,
    sample::Sample,
};
use crate::machine::Root;

const HWMON: &str = "/sys/class/hwmon";
const METRIC: &str = "temperature_celsius";
const MAX_CHIPS: usize = 64;
const MAX_SENSORS_PER_CHIP: usize = 256;
/// Name prefixes of chips that are not read. `drivetemp` can keep a disk from spinning down. The others are Super I/O
/// chips, whose unconnected inputs have arbitrary values.
const SKIPPED: [&str; 5] = ["drivetemp", "nct6", "it8", "w83", "f71"];
/// Values outside of these ranges stand for an absent sensor or limit.
const PLAUSIBLE_CELSIUS: Range<f64> = -55.0..127.0;
const PLAUSIBLE_LIMITS: Range<f64> = 45.0..127.0;
/// Some chips latch their alarm, so it counts only this close to the limit.
const ALARM_MARGIN: f64 = 5.0;

/// Runs in the background, because reading a sensor sends a command to its device.
#[derive(Default)]
pub(super) struct Sensors;

struct Sensor {
    name: String,
    celsius: f64,
    limit: Option<f64>,
    has_alarm: bool,
}

impl Background for Sensors {
    const PERIOD: Duration = Duration::from_secs(10);

    async fn read(self, root: Arc<Root>) -> (Self, Sample) {
        blocking(self, root, |_, root, sample| read(root, sample)).await
    }
}

pub(super) fn read(root: &Root, sample: &mut Sample) {
    let columns = [("chip", ""), ("sensor", ""), ("celsius", ""), ("limit", "")];
    let mut table = Table::new("temperatures", "Temperatures", &columns);
    for entry in root.list(HWMON).iter().take(MAX_CHIPS) {
        let dir = format!("{HWMON}/{entry}");
        let driver = root.value(&format!("{dir}/name"));
        if SKIPPED.iter().any(|prefix| driver.starts_with(prefix)) {
            let reason = if driver == "drivetemp" {
                "reading temperatures can keep a disk awake"
            } else {
                "the temperatures of this chip are unreliable"
            };
            sample.add_not_monitored(&driver, reason);
            continue;
        }
        let chip = chip_name(root, &dir, &driver);
        let sensors = sensors(root, &dir, &driver);
        let Some(hottest) = sensors.iter().max_by(|a, b| a.celsius.total_cmp(&b.celsius)) else {
            continue;
        };
        if sample.metrics.get(METRIC) < Some(hottest.celsius) {
            sample.metrics.set(METRIC, hottest.celsius);
        }
        sample.add_measured(METRIC, &chip, hottest.celsius);
        let too_hot = sensors.iter().find(|sensor| sensor.is_too_hot());
        if let Some(limit) = too_hot.and_then(|sensor| sensor.limit) {
            let reason = format!("{chip} has reached its temperature limit of {limit:.0} °C");
            sample.faults.push(Rule::Temperature.warning(&chip, reason));
        }
        let shown = too_hot.unwrap_or(hottest);
        table.push([json!(chip), json!(shown.name), json!(shown.celsius), json!(shown.limit)]);
    }
    sample.add_table(table);
}

/// Returns a name such as `nvme0` or `amdgpu/0000:03:00.0`. The numbers of hwmon change with each boot.
fn chip_name(root: &Root, dir: &str, driver: &str) -> String {
    let link = fs::read_link(root.path(format!("{dir}/device"))).unwrap_or_default();
    match link.file_name().and_then(|device| device.to_str()) {
        Some(device) if device.starts_with(driver) => device.to_owned(),
        Some(device) => format!("{driver}/{device}"),
        None => driver.to_owned(),
    }
}

fn sensors(root: &Root, dir: &str, driver: &str) -> Vec<Sensor> {
    let files = fs::read_dir(root.path(dir)).into_iter().flatten().flatten();
    let sensors = files.filter_map(|file| {
        let file = file.file_name();
        let input =
            file.to_str()?.strip_suffix("_input").filter(|name| name.starts_with("temp"))?;
        let value = |item: &str| root.value(&format!("{dir}/{input}_{item}"));
        let degrees = |item: &str, plausible: Range<f64>| {
            let degrees = f64::from(value(item).parse::<i32>().ok()?) / 1e3;
            plausible.contains(&degrees).then_some(degrees)
        };
        // For NVMe, `max` is the drive's warning limit. A busy CPU exceeds its `max` in normal operation.
        let warning = if driver == "nvme" { degrees("max", PLAUSIBLE_LIMITS) } else { None };
        let limit = warning.or_else(|| degrees("crit", PLAUSIBLE_LIMITS));
        // The first sensor is the drive's temperature. The others run far hotter by design, or are stuck.
        if driver == "nvme" && input != "temp1" && limit.is_none() {
            return None;
        }
        let label = value("label");
        Some(Sensor {
            name: if label.is_empty() { input.to_owned() } else { label },
            celsius: degrees("input", PLAUSIBLE_CELSIUS)?,
            limit,
            has_alarm: value("crit_alarm") == "1",
        })
    });
    sensors.take(MAX_SENSORS_PER_CHIP).collect()
}

impl Sensor {
    fn is_too_hot(&self) -> bool {
        let margin = if self.has_alarm { ALARM_MARGIN } else { 0.0 };
        self.limit.is_some_and(|limit| self.celsius >= limit - margin)
    }
}
