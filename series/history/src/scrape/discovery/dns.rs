//! Targets by DNS.

use std::{io, net::SocketAddr, time::Duration};

use hickory_proto::{
    op::{Message, Query, ResponseCode},
    rr::{Name, RData, RecordType},
};
use series::Labels;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, lookup_host},
    time::timeout,
};

use super::ADDRESS;

const PATIENCE: Duration = Duration::from_secs(5);

pub(super) async fn find(name: &str, port: Option<(u16, bool)>) -> io::Result<Vec<Labels>> {
    let addresses: Vec<String> = match port {
        Some((port, is_v6)) => lookup_host((name, port))
            .await?
            .filter(|address| address.is_ipv6() == is_v6)
            .map(|address| address.to_string())
            .collect(),
        None => {
            let servers = resolv_conf::Config::parse(tokio::fs::read("/etc/resolv.conf").await?)
                .map_err(io::Error::other)?
                .nameservers;
            services(
                name,
                servers.iter().map(|server| SocketAddr::new(server.into(), 53)).collect(),
            )
            .await?
        }
    };
    Ok(addresses
        .iter()
        .map(|address| Labels::of([(ADDRESS, &**address), ("__meta_dns_name", name)]))
        .collect())
}

/// The hosts and ports of the SRV records of a full name, from the first server that answers.
async fn services(name: &str, servers: Vec<SocketAddr>) -> io::Result<Vec<String>> {
    let mut found = Err(io::Error::other("/etc/resolv.conf names no server"));
    for server in servers {
        found = timeout(PATIENCE, ask(name, server)).await.unwrap_or_else(|late| Err(late.into()));
        if found.is_ok() {
            break;
        }
    }
    found
}

/// By TCP, since a list of targets seldom fits into a datagram.
async fn ask(name: &str, server: SocketAddr) -> io::Result<Vec<String>> {
    let mut question = Message::query();
    question.metadata.recursion_desired = true;
    question.add_query(Query::query(
        Name::from_ascii(name).map_err(io::Error::other)?,
        RecordType::SRV,
    ));
    let (question, mut stream) =
        (question.to_vec().map_err(io::Error::other)?, TcpStream::connect(server).await?);
    stream.write_all(&[&(question.len() as u16).to_be_bytes()[..], &question].concat()).await?;
    let mut answer = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut answer).await?;
    let answer = Message::from_vec(&answer).map_err(io::Error::other)?;
    if !matches!(answer.metadata.response_code, ResponseCode::NoError | ResponseCode::NXDomain) {
        return Err(io::Error::other(answer.metadata.response_code.to_string()));
    }
    let services = answer.answers.iter().filter_map(|record| match &record.data {
        RData::SRV(service) => {
            Some(format!("{}:{}", service.target.to_ascii().trim_end_matches('.'), service.port))
        }
        _ => None,
    });
    Ok(services.collect())
}

#[cfg(test)]
mod tests {
    use hickory_proto::rr::{Record, rdata::SRV};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn the_records_of_the_first_server_that_answers_are_targets() {
        let (gone, server) = (
            TcpListener::bind("127.0.0.1:0").await.unwrap(),
            TcpListener::bind("127.0.0.1:0").await.unwrap(),
        );
        let servers = vec![gone.local_addr().unwrap(), server.local_addr().unwrap()];
        drop(gone);
        let serve = async {
            let (mut stream, _) = server.accept().await.unwrap();
            let mut bytes = vec![0; stream.read_u16().await.unwrap().into()];
            stream.read_exact(&mut bytes).await.unwrap();
            let mut message = Message::from_vec(&bytes).unwrap();
            let service = RData::SRV(SRV::new(0, 0, 9100, Name::from_ascii("a.example.").unwrap()));
            message.add_answer(Record::from_rdata(Name::root(), 60, service));
            let bytes = message.to_vec().unwrap();
            stream.write_u16(bytes.len() as u16).await.unwrap();
            stream.write_all(&bytes).await.unwrap();
        };
        assert_eq!(
            tokio::join!(services("_node._tcp.example.", servers), serve).0.unwrap(),
            ["a.example:9100"]
        );
    }
}
