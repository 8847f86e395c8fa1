//! Macros that mark fail points. They compile to nothing without the feature `chaos`.

/// Evaluates a fail point and returns the value of a `return` action. Without the feature `chaos` it is always `None`,
/// and the name is not in the binary.
#[cfg(feature = "chaos")]
#[macro_export]
macro_rules! failpoint {
    ($name:literal) => {
        $crate::chaos::strike($name)
    };
}

/// Evaluates a fail point and returns the value of a `return` action. Without the feature `chaos` it is always `None`,
/// and the name is not in the binary.
#[cfg(not(feature = "chaos"))]
#[macro_export]
macro_rules! failpoint {
    ($name:literal) => {
        <::core::option::Option<u64> as ::core::default::Default>::default()
    };
}

/// True if a seeded bug is enabled. Always false without the feature `chaos`.
#[cfg(not(test))]
#[macro_export]
macro_rules! bug {
    ($name:literal) => {
        $crate::failpoint!($name).is_some()
    };
}

/// True if a seeded bug is enabled, by a fail point or by the simulation.
#[cfg(test)]
#[macro_export]
macro_rules! bug {
    ($name:literal) => {
        $crate::failpoint!($name).is_some() || $crate::simulation::in_force($name)
    };
}
