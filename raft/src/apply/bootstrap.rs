//! Bootstraps a group: the first command of its log records which cluster it belongs to.

use super::Context;
use crate::command::{BootstrapParams, Rejection, Reply};

pub(super) fn apply(context: &mut Context<'_>, bootstrap_params: &BootstrapParams) -> Reply {
    let head = &mut context.state.head;
    match &head.cluster {
        None => {
            head.cluster = Some(bootstrap_params.cluster.clone());
            head.shards = bootstrap_params.shards;
            Reply::Done
        }
        Some(cluster) if *cluster == bootstrap_params.cluster => Reply::Done,
        Some(_) => Reply::Rejected(Rejection::WrongGroup),
    }
}
