//! Random histories of a switch whose true rates are known: a rate is either absent or right, and it is absent only
//! for a reason.

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::*;

const NAMES: [&str; 4] = ["a", "b", "c", "d"];
const WRAP: u64 = 1 << 32;

struct Link {
    index: u32,
    is_64_bit: bool,
    megabits: u64,
    octets: u64,
    packets: u64,
    discontinuity: u32,
    /// The true rate of the last interval, in bytes per second.
    rate: u64,
    is_interrupted: bool,
}

impl Link {
    fn new(index: u32, random: &mut StdRng) -> Self {
        Self {
            index,
            is_64_bit: random.random_bool(0.5),
            megabits: [10, 100, 1_000, 10_000][random.random_range(0..4)],
            octets: random.random_range(0..WRAP * 1_000),
            packets: random.random_range(0..WRAP),
            discontinuity: 0,
            rate: 0,
            is_interrupted: true,
        }
    }

    fn capacity(&self) -> u64 {
        self.megabits * 125_000
    }

    /// Carries traffic, after a reset now and then. A reset is announced, or else visible in a 64-bit counter.
    fn carry(&mut self, seconds: u64, random: &mut StdRng) {
        self.rate = random.random_range(0..=self.capacity()) >> random.random_range(0..16);
        let octets = self.rate * seconds;
        if random.random_bool(0.1) {
            let is_visible = self.is_64_bit && octets < self.octets;
            self.discontinuity += u32::from(!is_visible);
            (self.octets, self.packets, self.is_interrupted) = (0, 0, true);
        }
        self.octets += octets;
        self.packets += octets.div_ceil(random.random_range(200..=1_500));
    }

    fn write(&self, name: &str, switch: &mut Switch) {
        switch.add(self.index, name);
        switch.set(HIGH_SPEED, self.index, self.megabits);
        switch.set(DISCONTINUITY, self.index, self.discontinuity);
        switch.set(OCTETS, self.index, self.octets % WRAP);
        switch.set(PACKETS, self.index, self.packets % WRAP);
        if self.is_64_bit {
            switch.set(HC_OCTETS, self.index, self.octets);
            switch.set(HC_PACKETS, self.index, self.packets);
        }
    }

    fn verify(&mut self, measured: Option<f64>, seconds: u64) -> Result<(), String> {
        let is_ambiguous = !self.is_64_bit && self.capacity() * seconds >= WRAP;
        let (rate, is_interrupted) = (self.rate as f64, std::mem::take(&mut self.is_interrupted));
        match measured {
            None if is_interrupted || is_ambiguous => Ok(()),
            Some(measured) if !is_interrupted && (measured - rate).abs() <= rate * 0.006 => Ok(()),
            _ => Err(format!(
                "measured {measured:?} instead of {rate}; interrupted: {is_interrupted}"
            )),
        }
    }
}

/// Reboots the switch or swaps two indexes, now and then.
fn disturb(links: &mut [Link], switch: &mut Switch, random: &mut StdRng) {
    if random.random_bool(0.05) {
        switch.has_restarted = true;
        for link in &mut *links {
            (link.octets, link.packets, link.is_interrupted) = (0, 0, true);
        }
    }
    let pair = [(); 2].map(|()| random.random_range(0..links.len()));
    if let Ok([a, b]) = links.get_disjoint_mut(pair)
        && random.random_bool(0.15)
    {
        std::mem::swap(&mut a.index, &mut b.index);
        (a.is_interrupted, b.is_interrupted) = (true, true);
    }
}

async fn run_history(seed: u64) {
    let (mut random, mut switch) = (StdRng::seed_from_u64(seed), Switch::default());
    let mut links = [1, 2, 3, 4].map(|index| Link::new(index, &mut random));
    for _ in 0..40 {
        let seconds = random.random_range(10..=120);
        disturb(&mut links, &mut switch, &mut random);
        switch.device.objects.clear();
        for (link, name) in links.iter_mut().zip(NAMES) {
            link.carry(seconds, &mut random);
            link.write(name, &mut switch);
        }
        switch.poll_after(seconds).await;
        for (link, name) in links.iter_mut().zip(NAMES) {
            let result = link.verify(switch.rate(name), seconds);
            assert_eq!(result, Ok(()), "port {name}, BELLWETHER_SEED={seed}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn rates_are_right_across_wraps_resets_reboots_and_swaps() {
    for seed in mutate::seeds(40) {
        run_history(seed).await;
    }
}
