//! Maintains a connection to every node with a higher id. Nodes with lower ids dial this one.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{Backoff, NodeId};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Status, Streaming, transport::Channel};
use tracing::{debug, warn};

use crate::{
    book::AddressBook,
    client::{self, DialError, failure},
    hello::{Myself, Peer},
    host::{Member, Standing},
    join::who_is_at,
    link::{Frames, Link},
    links::Links,
    secured::Caller,
    tls::Credentials,
    wire::{
        OPENING,
        proto::{self, peer_client::PeerClient},
    },
};

/// Backoff between attempts. It starts short, so that a restarted node is reconnected quickly.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
/// Retry interval for configured peers that have not responded yet.
const ASK_AGAIN: Duration = Duration::from_secs(2);

/// Maintains the outbound connections until the links stop.
#[derive(Clone)]
pub struct Dialer {
    links: Links,
    credentials: Credentials,
    book: AddressBook,
    myself: Myself,
}

impl Dialer {
    /// Starts dialling the nodes in the address book, and discovers more from `seeds`.
    pub fn start(
        links: &Links,
        credentials: &Credentials,
        book: &AddressBook,
        myself: Myself,
        seeds: Vec<String>,
    ) {
        let (links, credentials, book) = (links.clone(), credentials.clone(), book.clone());
        let stop = links.stop().clone();
        links.rely_on(book.clone());
        let learning = learn(links.clone(), credentials.clone(), book.clone(), seeds);
        tokio::spawn(stop.clone().run_until_cancelled_owned(learning));
        let dialer = Self { links, credentials, book, myself };
        tokio::spawn(stop.run_until_cancelled_owned(dialer.run()));
    }

    async fn run(self) {
        let mut changes = self.book.changes();
        let mut dialled: BTreeMap<NodeId, (Member, DropGuard)> = BTreeMap::new();
        loop {
            let wanted = changes.borrow_and_update().clone();
            dialled.retain(|node, (member, _)| wanted.get(node) == Some(&*member));
            self.links.part_with_the_removed();
            for (node, member) in wanted {
                if node > self.myself.node && !dialled.contains_key(&node) {
                    let gone = self.clone().begin(member.clone());
                    dialled.insert(node, (member, gone));
                }
            }
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Keeps one node connected until the guard is dropped.
    fn begin(self, member: Member) -> DropGuard {
        let gone = self.links.stop().child_token();
        tokio::spawn(gone.clone().run_until_cancelled_owned(self.keep(member)));
        gone.drop_guard()
    }

    /// Connects to one node, and reconnects whenever the connection ends or must be renewed.
    async fn keep(self, member: Member) {
        let (mut retries, mut told) = (0, BTreeMap::new());
        // The tasks of this node's connections. All but the latest have been replaced, and all end with this task.
        let mut carried = JoinSet::new();
        let mut tried = member.clone();
        loop {
            match self.dial(&tried, &mut carried).await {
                Ok(link) => {
                    let is_wanted_anew = link.served().await;
                    retries = if is_wanted_anew { u32::MAX } else { 0 };
                    told.clear();
                }
                Err(error) => {
                    self.tell(&tried, error, &mut told);
                    tried.address = self.book.after(&member, &tried.address);
                    retries = u32::saturating_add(retries, 1);
                }
            }
            sleep(BACKOFF.delay(retries)).await;
            while carried.try_join_next().is_some() {}
        }
    }

    /// Records a failed attempt. A repeated error for an address is logged only at debug level.
    fn tell(&self, member: &Member, error: DialError, told: &mut BTreeMap<String, DialError>) {
        if told.get(&member.address) == Some(&error) {
            debug!(node = %member.node, %error, "not connected");
        } else {
            warn!(node = %member.node, name = member.name, %error, "cannot connect to a peer; retrying");
        }
        told.insert(member.address.clone(), error);
        let all: Vec<_> = told.values().map(ToString::to_string).collect();
        self.links.failed(member.node, all.join("; "));
    }

    /// Connects and spawns a task that serves the connection.
    async fn dial(
        &self,
        member: &Member,
        carried: &mut JoinSet<()>,
    ) -> Result<Arc<Link>, DialError> {
        let address = member.address.as_str();
        let opened = client::open(&self.credentials, address).await?;
        let ended: CancellationToken = self.links.stop().child_token();
        let anew = self.links.get(member.node).is_some();
        let hello = proto::Hello { to: member.node.0, anew, ..self.myself.hello() };
        let (link, out) = Link::new(hello, self.links.metrics(), ended);
        let (frames, hello) = greet(address, opened.client, out).await?;
        match self.known(member, hello, &opened.caller) {
            Ok(peer) => {
                let (links, peer) = (self.links.clone(), Peer { anew, ..peer });
                let carrying = Arc::clone(&link);
                carried.spawn(async move { links.carry(peer, carrying, frames).await });
                Ok(link)
            }
            Err(error) => {
                link.end();
                Err(DialError::Refused { address: address.to_owned(), detail: error })
            }
        }
    }

    /// Verifies that the responding node is the expected one, and returns its identity.
    fn known(
        &self,
        member: &Member,
        hello: Option<proto::Hello>,
        caller: &Caller,
    ) -> Result<Peer, String> {
        let greeted = self.myself.greet(hello, caller);
        let peer = greeted.and_then(|peer| self.links.admit(peer)).map_err(|error| {
            let why = error.to_string();
            self.links.note_refusal(&member.address, error.label(), &why);
            why
        })?;
        if peer.node != member.node {
            return Err(format!("found node {} at this address, expected node {}", peer.node, member.node));
        }
        Ok(peer)
    }
}

/// Opens the stream and waits for the peer's Hello.
async fn greet(
    address: &str,
    mut client: PeerClient<Channel>,
    out: Frames,
) -> Result<(Streaming<proto::Frame>, Option<proto::Hello>), DialError> {
    let greeting = async {
        let mut frames = client.talk(out).await?.into_inner();
        let first = frames.message().await?;
        Ok::<_, Status>((frames, first.and_then(|frame| frame.hello)))
    };
    match timeout(OPENING, greeting).await {
        Ok(greeted) => greeted.map_err(|status| failure(address, &status)),
        Err(_) => {
            let detail = format!("the peer sent no Hello within {OPENING:?}");
            Err(DialError::Unreachable { address: address.to_owned(), detail })
        }
    }
}

/// Queries the configured peers for the member list until each has responded, and again whenever an unknown node
/// connects. The address book may be stale after downtime, and is empty just after joining.
async fn learn(links: Links, credentials: Credentials, book: AddressBook, seeds: Vec<String>) {
    let (told, mut heard) = mpsc::channel(1);
    for seed in seeds {
        let (links, credentials, book) = (links.clone(), credentials.clone(), book.clone());
        let told = told.clone();
        tokio::spawn(async move {
            let asking = ask(&links, &credentials, &book, &seed, &told);
            // The receiver is dropped when the node shuts down.
            tokio::select! { () = asking => {}, () = told.closed() => {} }
        });
    }
    drop(told);
    let here = links.myself().map(|myself| myself.node);
    while let Some(members) = heard.recv().await {
        book.complete(members.into_iter().filter(|member| Some(member.node) != here));
    }
}

async fn ask(
    links: &Links,
    credentials: &Credentials,
    book: &AddressBook,
    seed: &str,
    told: &mpsc::Sender<Vec<Member>>,
) {
    let mut doubts = book.doubts();
    loop {
        doubts.borrow_and_update();
        if let Ok(told_by) = who_is_at(credentials, seed).await
            && let Standing::Member(there) = told_by.standing
            && links.is_one_of_us(&there, &told_by.name, &told_by.shown)
        {
            book.heard(there.node, seed.to_owned());
            let (node, address) = (there.node, seed.to_owned());
            let itself = Member { node, name: told_by.name, address };
            let all = [vec![itself], there.members].concat();
            if told.send(all).await.is_err() || doubts.changed().await.is_err() {
                return;
            }
        }
        sleep(ASK_AGAIN).await;
    }
}
