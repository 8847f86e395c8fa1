//! Deterministic synthetic hosts with 100 series each, modelled on node_exporter and a web server.

use rand::{RngExt, SeedableRng, rngs::StdRng};
use series::{Labels, NAME};
use wire::remote_write::Message;

/// Milliseconds between two samples.
pub const INTERVAL: i64 = 15_000;

const BOUNDS: [&str; 10] =
    ["0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1.0", "2.5", "+Inf"];

#[derive(Debug, Clone, Copy)]
enum Kind {
    Constant,
    /// Increases by about this much per sample; resets when the host restarts.
    Counter(f64),
    /// Changes by at most this much per sample.
    Gauge(f64),
    /// Increases by this many tenths of the last bucket's increase.
    Bucket(i64),
}

#[derive(Debug, Clone)]
struct Series {
    labels: Labels,
    kind: Kind,
    /// The value times `scale`, so that it is a whole number.
    value: f64,
    scale: f64,
}

/// A generator of samples for a set of synthetic hosts.
#[derive(Debug)]
pub struct SyntheticHosts {
    hosts: Vec<Vec<Series>>,
    random: StdRng,
    /// The start time of the next round of samples.
    pub time: i64,
}

fn host(number: usize, random: &mut StdRng) -> Vec<Series> {
    let (instance, zone) =
        (format!("host-{number:05}.example.net:9100"), format!("zone-{}", number % 3));
    let job = ["web", "db", "cache", "batch"][number % 4];
    let mut all = Vec::new();
    let mut add = |name: &str, own: &[(&str, &str)], kind: Kind, scale: f64| {
        let shared = [
            (NAME, name),
            ("instance", &*instance),
            ("job", job),
            ("zone", &*zone),
            ("env", "production"),
        ];
        let value = match kind {
            Kind::Gauge(max_step) => (max_step * random.random_range(10.0..1_000.0)).round(),
            Kind::Constant => f64::from(random.random_range(1..1 << 20)),
            Kind::Counter(_) | Kind::Bucket(_) => 0.0,
        };
        all.push(Series {
            labels: Labels::of(shared.into_iter().chain(own.iter().copied())),
            kind,
            value,
            scale,
        });
    };
    for cpu in ["0", "1", "2", "3"] {
        for (mode, ticks) in [("idle", 1_100.0), ("user", 300.0), ("system", 80.0), ("iowait", 2.0)]
        {
            add(
                "node_cpu_seconds_total",
                &[("cpu", cpu), ("mode", mode)],
                Kind::Counter(ticks),
                100.0,
            );
        }
    }
    for device in ["eth0", "eth1"] {
        for (what, rate) in [
            ("receive_bytes", 4e6),
            ("transmit_bytes", 1e6),
            ("receive_packets", 5e3),
            ("receive_errs", 0.51),
        ] {
            add(
                &format!("node_network_{what}_total"),
                &[("device", device)],
                Kind::Counter(rate),
                1.0,
            );
        }
    }
    for mount in ["/", "/var", "/home", "/boot"] {
        add("node_filesystem_size_bytes", &[("mountpoint", mount)], Kind::Constant, 1.0 / 4_096.0);
        add(
            "node_filesystem_avail_bytes",
            &[("mountpoint", mount)],
            Kind::Gauge(20.0),
            1.0 / 4_096.0,
        );
    }
    for kind in ["Active", "Buffers", "Cached", "Dirty", "MemAvailable", "MemFree", "Slab"] {
        add(&format!("node_memory_{kind}_bytes"), &[], Kind::Gauge(300.0), 1.0 / 4_096.0);
    }
    ["1", "5", "15"]
        .into_iter()
        .for_each(|span| add(&format!("node_load{span}"), &[], Kind::Gauge(5.0), 100.0));
    for (method, code, rate) in [
        ("GET", "200", 900.0),
        ("GET", "404", 9.0),
        ("GET", "500", 0.6),
        ("POST", "200", 90.0),
        ("POST", "400", 2.0),
        ("POST", "500", 0.55),
    ] {
        add("http_requests_total", &[("method", method), ("code", code)], Kind::Counter(rate), 1.0);
    }
    for (bound, tenths) in BOUNDS.into_iter().zip([1, 2, 4, 6, 8, 9, 9, 10, 10, 10]) {
        add("http_request_duration_seconds_bucket", &[("le", bound)], Kind::Bucket(tenths), 1.0);
    }
    add("node_info", &[("release", ["6.1", "6.12"][number % 2])], Kind::Constant, 1.0);
    (0..41).for_each(|setting| add(&format!("node_setting_{setting}"), &[], Kind::Constant, 1.0));
    all
}

impl SyntheticHosts {
    /// Creates `hosts` hosts whose samples start at `time`.
    #[must_use]
    pub fn new(hosts: usize, time: i64) -> Self {
        let mut random = StdRng::seed_from_u64(31);
        Self { hosts: (0..hosts).map(|number| host(number, &mut random)).collect(), random, time }
    }

    /// Generates remote write bodies of about `each` samples for the next `rounds` scrapes. Each host has its own
    /// scrape offset, one scrape in ten is a few milliseconds late, and hosts occasionally restart.
    pub fn next(&mut self, rounds: usize, each: usize) -> Vec<Vec<u8>> {
        let (mut bodies, mut message, random) = (Vec::new(), Message::default(), &mut self.random);
        for (number, host) in (0..).zip(&mut self.hosts) {
            let scrape = |round: i64| {
                let late = if random.random_ratio(1, 10) { random.random_range(1..8) } else { 0 };
                let time = self.time + round * INTERVAL + number * 7_919 % (INTERVAL - 10) + late;
                (time, random.random_ratio(1, 1_500), random.random_range(80..120))
            };
            let scrapes: Vec<(i64, bool, i64)> = (0..rounds as i64).map(scrape).collect();
            for Series { labels, kind, value, scale } in host {
                let floats = scrapes.iter().map(|(time, restarts, requests)| {
                    *value = match *kind {
                        Kind::Constant => *value,
                        Kind::Counter(_) | Kind::Bucket(_) if *restarts => 0.0,
                        Kind::Counter(rate) => {
                            *value + (rate * random.random_range(0.8..1.2)).round()
                        }
                        Kind::Gauge(max_step) => {
                            (*value + (max_step * random.random_range(-1.0..1.0)).round()).abs()
                        }
                        Kind::Bucket(tenths) => *value + (requests * tenths / 10) as f64,
                    };
                    (*time, *value / *scale)
                });
                message.push_floats(labels.view(), floats);
                if message.entries() * rounds >= each {
                    bodies.push(std::mem::take(&mut message).body());
                }
            }
        }
        self.time += rounds as i64 * INTERVAL;
        bodies.extend((message.entries() > 0).then(|| message.body()));
        bodies
    }
}
