//! The latest values of a series, one per hour or day, without heap allocation.

/// The last `N` values, oldest first; NaN stands for a period without samples.
#[derive(Debug, Clone)]
pub(super) struct Window<const N: usize>(pub [f32; N]);

impl<const N: usize> Default for Window<N> {
    fn default() -> Self {
        Self([f32::NAN; N])
    }
}

impl<const N: usize> Window<N> {
    /// Starts `periods` new periods, and discards as many old ones.
    pub(super) fn advance(&mut self, periods: i64) {
        let periods = periods.clamp(0, N as i64) as usize;
        self.0.copy_within(periods.., 0);
        self.0[N - periods..].fill(f32::NAN);
    }

    /// Combines the value of the current period with `value`.
    pub(super) fn update(&mut self, value: f32, combine: impl Fn(f32, f32) -> f32) {
        self.0[N - 1] = combine(self.0[N - 1], value);
    }

    /// Returns the value `age` periods before the current one, or NaN.
    pub(super) fn get(&self, age: usize) -> f64 {
        self.0.iter().rev().nth(age).map_or(f64::NAN, |value| f64::from(*value))
    }

    /// Returns the highest value at these ages, or NaN.
    pub(super) fn max(&self, ages: impl Iterator<Item = usize>) -> f64 {
        ages.map(|age| self.get(age)).fold(f64::NAN, f64::max)
    }
}
