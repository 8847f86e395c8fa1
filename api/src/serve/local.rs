//! The Unix socket in the node's data directory. It grants admin rights, because anyone who can open it could also read
//! the store. Use it to create the first token, or a new one after a lockout.

use std::{io, time::Duration};

use axum::Router;
use tokio::{
    net::{UnixListener, UnixStream},
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{Connection, ListenerOptions};
use crate::access::Peer;

/// Delay after a failed accept, when the system is out of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Serves a router to the user that runs the node, and to root.
pub(crate) async fn serve(
    listener: UnixListener,
    router: Router,
    listener_options: ListenerOptions<'_>,
    shutdown: CancellationToken,
) {
    let (tasks, cut_off) = (TaskTracker::new(), CancellationToken::new());
    let connection = Connection::new(router, &listener_options, shutdown.clone(), cut_off.clone());
    let own = rustix::process::geteuid().as_raw();
    while let Some(accepted) = shutdown.run_until_cancelled(listener.accept()).await {
        let Ok((stream, _)) = accepted else {
            sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };
        match peer_uid(&stream) {
            Ok(uid) if uid == own || uid == 0 => {
                tasks.spawn(connection.clone().run(stream, Peer::Local(uid)));
            }
            found => tracing::warn!(
                ?found,
                "rejected a connection to the node's Unix socket from another user"
            ),
        }
    }
    drop(listener);
    tasks.close();
    if timeout(listener_options.limits.grace, tasks.wait()).await.is_err() {
        cut_off.cancel();
        tasks.wait().await;
    }
}

fn peer_uid(stream: &UnixStream) -> io::Result<u32> {
    Ok(stream.peer_cred()?.uid())
}
