//! The generated clients of `proto/`.

/// The subset of etcd's API that the benchmarks use.
#[allow(missing_docs, unreachable_pub, clippy::all, clippy::pedantic, reason = "generated")]
pub mod etcd {
    tonic::include_proto!("etcdserverpb");
}
