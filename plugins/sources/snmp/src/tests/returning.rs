//! A device that comes back between this node's attempt and those of the others.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use futures_util::future::BoxFuture;
use kit::{
    series::Report,
    source::{Confirmation, Confirmed},
};
use model::{Millis, ResourceSpec, spec::Origin};
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::Notify;

use super::{Lab, decode, settings_of};
use crate::{poll::Poller, session::mock, source::Engine};

static IS_BACK: AtomicBool = AtomicBool::new(false);

struct LaterPeers;

impl Confirmation for LaterPeers {
    fn confirm<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Confirmed> {
        IS_BACK.store(true, Relaxed);
        Box::pin(async { Confirmed::Reached("n2 reaches it".into()) })
    }
}

#[tokio::test]
async fn the_device_is_up_and_this_node_is_not_cut_off() {
    let once_back = |response| if IS_BACK.load(Relaxed) { vec![response] } else { Vec::new() };
    let (address, _agent) = mock::serve(Lab::new().device, once_back).await;
    let target = address.to_string();
    let (_, community) = mock::secret(mock::COMMUNITY);
    let keys = json!({"targets": [target], "community_file": community.path()});
    let spec = decode(&keys, Origin::Config).unwrap();
    let engine = Engine {
        settings: settings_of(&ResourceSpec { timeout: Millis::from_secs(1), ..spec }),
        state: Mutex::default(),
        updated: Notify::new(),
        peers: OnceLock::from(Arc::new(LaterPeers) as Arc<dyn Confirmation>),
    };
    let endpoint = engine.settings.declared.endpoint(&target).unwrap();
    let mut poller = Poller::new(Arc::new(engine), target.into(), endpoint);
    assert!(matches!(Box::pin(poller.poll()).await, Report::Up(_)));
}
