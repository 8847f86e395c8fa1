//! Chooses the node to connect to, among the given addresses and those that the cluster has announced.
//!
//! Invariant: announced addresses cost a round about one connection timeout, even if a firewall drops all of them.

use std::time::Duration;

use futures_util::future::select_ok;
use tokio::time::sleep;
use url::Url;

/// Maximum number of announced addresses in one round.
const MAX_LEARNED: usize = 5;
/// The delay between the starts of concurrent attempts, as in Happy Eyeballs (RFC 8305).
const ATTEMPT_DELAY: Duration = Duration::from_millis(500);

/// Returns the groups of servers that a round tries in order: each given one alone, then the announced ones together.
pub(crate) fn candidates(
    given: &[String],
    learned: &[String],
    turn: usize,
    silent: Option<&Url>,
) -> Vec<Vec<Url>> {
    let given = rotated(parse(given), turn);
    let mut learned = parse(learned);
    // A node behind a reverse proxy announces its loopback address, which here would be another machine's.
    let is_local = given.iter().any(is_node_local);
    learned.retain(|server| !given.contains(server) && (is_local || !is_node_local(server)));
    let mut learned = rotated(learned, turn);
    learned.sort_by_key(|server| Some(server) == silent);
    learned.truncate(MAX_LEARNED);
    let mut groups: Vec<_> = given.into_iter().map(|server| vec![server]).collect();
    groups.extend((!learned.is_empty()).then_some(learned));
    groups.sort_by_key(|group| group.first() == silent);
    groups
}

/// Returns the first connection to any server of a non-empty group, or else the last error.
pub(crate) async fn first_to_connect<'a, T, E, F>(
    group: &'a [Url],
    connect: impl Fn(&'a Url) -> F,
) -> (&'a Url, Result<T, E>)
where
    F: Future<Output = Result<T, E>>,
{
    let attempts = (0..).zip(group).map(|(position, server)| {
        let connecting = connect(server);
        Box::pin(async move {
            sleep(ATTEMPT_DELAY * position).await;
            match connecting.await {
                Ok(connection) => Ok((server, connection)),
                Err(error) => Err((server, error)),
            }
        })
    });
    match select_ok(attempts).await {
        Ok(((server, connection), _)) => (server, Ok(connection)),
        Err((server, error)) => (server, Err(error)),
    }
}

fn parse(servers: &[String]) -> Vec<Url> {
    servers.iter().filter_map(|server| link::parse_server(server).ok()).collect()
}

fn rotated(mut servers: Vec<Url>, turn: usize) -> Vec<Url> {
    let first = turn.checked_rem(servers.len()).unwrap_or_default();
    servers.rotate_left(first);
    servers
}

fn is_node_local(server: &Url) -> bool {
    server.host_str().is_some_and(client::is_node_local)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round(given: &[&str], learned: &[&str], turn: usize, silent: Option<&str>) -> String {
        let owned = |all: &[&str]| all.iter().map(ToString::to_string).collect::<Vec<_>>();
        let silent = silent.map(|server| link::parse_server(server).unwrap());
        let groups = candidates(&owned(given), &owned(learned), turn, silent.as_ref());
        let hosts =
            |group: &Vec<Url>| group.iter().filter_map(Url::host_str).collect::<Vec<_>>().join("|");
        groups.iter().map(hosts).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn each_round_has_the_given_servers_before_the_announced_ones() {
        let round = |turn| round(&["a", "b"], &["http://a/", "c", "ftp://x", "d"], turn, None);
        assert_eq!([round(0), round(1)], ["a b c|d", "b a d|c"]);
    }

    #[test]
    fn silent_server_is_tried_last() {
        assert_eq!(round(&["a", "b"], &["c"], 0, Some("a")), "b c a");
        assert_eq!(round(&["a"], &["b", "c"], 0, Some("b")), "a c|b");
    }

    #[test]
    fn loopback_address_of_a_remote_node_is_ignored() {
        assert_eq!(round(&["a"], &["127.0.0.1:1", "[::1]:1"], 0, None), "a");
        assert_eq!(round(&["localhost:2"], &["127.0.0.1:1"], 0, None), "localhost 127.0.0.1");
    }

    #[tokio::test(start_paused = true)]
    async fn unreachable_servers_do_not_hide_a_reachable_one() {
        let group = parse(&["dropped", "refused", "first", "second"].map(str::to_owned));
        let connecting = first_to_connect(&group, |server| async move {
            match server.host_str() {
                Some("dropped") => std::future::pending().await,
                Some("refused") => Err(()),
                _ => Ok(()),
            }
        });
        assert_eq!(
            tokio::time::timeout(ATTEMPT_DELAY * 4, connecting).await,
            Ok((&group[2], Ok(())))
        );
    }
}
