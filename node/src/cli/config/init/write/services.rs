//! The checks of what listens here, each with a comment that says who does.

use super::{
    super::{
        comment::{comment, listed},
        foreign::shown,
        ports::Speaks,
        services::{Open, Reason, Service, Services, Who},
    },
    MOST_LISTED, comments, paragraphs,
};
use config::yaml::plain_or_quoted;

const ABOUT: &str = "What listens on this host. `bellwether explain tcp` shows what a check with an `address` can see \
    beyond a connection.";
const ABOUT_HTTP: &str =
    "`http` checks: any answer passes but a fault of the server. `status: [200]` is stricter.";
const ABOUT_TLS: &str = "`tls` checks: the certificate has to last for two more weeks. The name that it is for cannot \
    be known from here. Write it as `server_name` in place of `verify: false`, and it is verified, too; a server that \
    refuses the handshake needs it.";

/// All of them, and what was left out.
pub(super) fn section(services: &Services) -> String {
    let watched = &services.watched;
    let has = |speaks| watched.iter().any(|service| service.speaks == speaks);
    let abouts = [
        (!watched.is_empty(), ABOUT),
        (has(Speaks::Http), ABOUT_HTTP),
        (has(Speaks::Tls), ABOUT_TLS),
    ];
    let abouts = abouts.into_iter().filter(|(is_needed, _)| *is_needed);
    let checks = watched.iter().map(|service| comment(2, &about(service)) + &check(service));
    let left_out = services.left_out.iter().map(|(reason, open)| left_out(*reason, open));
    let beyond = (services.beyond > 0)
        .then(|| format!("Left out, as they are too many: {} more services.", services.beyond));
    paragraphs([
        abouts.map(|(_, about)| comment(2, about)).collect(),
        checks.collect(),
        comments(&left_out.chain(beyond).collect::<Vec<_>>()),
    ])
}

fn check(service: &Service) -> String {
    let (name, address) = (plain_or_quoted(&service.name), service.open.address);
    let (kind, check) = match service.speaks {
        Speaks::Http => (
            "ENDPOINT",
            format!(r#"url: "http://{address}/", check: {{ http: {{ status: ["200-499"] }} }}"#),
        ),
        Speaks::Tls => {
            ("SERVICE", format!(r#"check: {{ tls: {{ address: "{address}", verify: false }} }}"#))
        }
        Speaks::TlsByName | Speaks::Anything => ("SERVICE", format!(r#"address: "{address}""#)),
    };
    format!("  - {{ type: {kind}, name: {name}, {check} }}\n")
}

fn about(service: &Service) -> String {
    let who = match &service.open.who {
        Who::Container { name, image, inner } => {
            format!("Container {} ({}), its port {inner}", shown(name), shown(image))
        }
        Who::Program(name) => format!("Program {}", shown(name)),
        Who::Unseen => format!("Port {}", service.open.address.port()),
    };
    match service.speaks {
        Speaks::TlsByName => format!(
            "{who}. It speaks TLS only to who knows a name of its sites; a `tls` check with that `server_name` \
             watches the certificate"
        ),
        _ => who,
    }
}

fn left_out(reason: Reason, open: &[Open]) -> String {
    let why = match reason {
        Reason::Own => "as Bellwether's own",
        Reason::NoProgram => {
            "as they are the kernel's, such as that of NFS, or a program's that cannot be seen from here"
        }
        Reason::Ephemeral => "as the system hands out such ports by itself, seldom to a service",
    };
    let ports = open.iter().map(|open| {
        let name = open.name().map(|name| format!(" ({name})"));
        format!("{}{}", open.address.port(), name.unwrap_or_default())
    });
    format!("Left out, {why}: {}.", listed(ports, MOST_LISTED))
}
