//! Warns when an optimised build links the RocksDB library that `scripts/rocksdb` provides for development.

fn main() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    if variable("PROFILE") == "release" && variable("ROCKSDB_LIB_DIR").ends_with("-dev") {
        println!(
            "cargo::warning=RocksDB is unoptimised or loaded from the build cache; run `scripts/setup release`, then build again"
        );
    }
}
