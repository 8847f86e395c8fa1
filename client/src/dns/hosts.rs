//! Parses `/etc/hosts` (hosts(5)).

use std::{collections::HashMap, io};

use hickory_proto::rr::Name;

use crate::{address::Address, dns::names};

pub(super) const HOSTS: &str = "/etc/hosts";

/// Addresses by name. Names are absolute, because the search list does not apply to the file.
#[derive(Debug, Default)]
pub(super) struct Hosts(HashMap<Name, Vec<Address>>);

impl Hosts {
    /// Parses the file, if it exists. An unreadable file is an error, not an empty file: its names would be sent to DNS
    /// and reported as nonexistent.
    pub(super) fn read(text: io::Result<Vec<u8>>) -> Result<Self, String> {
        match text {
            // A comment may be in any encoding.
            Ok(text) => Ok(Self::parse(&String::from_utf8_lossy(&text))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(format!("cannot use {HOSTS}: {error}")),
        }
    }

    fn parse(text: &str) -> Self {
        let mut known = Self::default();
        for line in text.trim_start_matches('\u{feff}').lines() {
            let mut words = line.split('#').next().unwrap_or_default().split_whitespace();
            let Some(address) = words.next().and_then(Address::parse) else { continue };
            for mut name in words.filter_map(names::parse) {
                name.set_fqdn(true);
                let of_name = known.0.entry(name).or_default();
                if !of_name.contains(&address) {
                    of_name.push(address.clone());
                }
            }
        }
        known
    }

    /// The addresses of a name, in the order of the file.
    pub(super) fn get(&self, name: &Name) -> Option<&[Address]> {
        let mut absolute = name.clone();
        absolute.set_fqdn(true);
        self.0.get(&absolute).map(Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(hosts: &Hosts, name: &str) -> Vec<String> {
        let name = names::parse(name).expect("a name");
        hosts.get(&name).unwrap_or_default().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn comments_tabs_and_several_names_a_line_are_read_as_other_programs_do() {
        let text = "\u{feff}# fixed\r\n127.0.0.1\tlocalhost  loop\t# caf\u{e9}\r\n\
            10.0.0.1 shop shop.example.#old\n  10.0.0.2\tSHOP\n10.0.0.1 shop\n\
            not-an-address x\nfe80::1%eth0 printer\n10.0.0.3 müller.example under_score\n10.0.0.4\n";
        let hosts = Hosts::parse(text);
        for (name, addresses) in [
            ("localhost", &["127.0.0.1"][..]),
            ("loop", &["127.0.0.1"]),
            ("Shop", &["10.0.0.1", "10.0.0.2"]),
            ("shop.", &["10.0.0.1", "10.0.0.2"]),
            ("shop.example", &["10.0.0.1"]),
            ("printer", &["fe80::1%eth0"]),
            ("müller.example", &["10.0.0.3"]),
            ("under_score", &["10.0.0.3"]),
            ("x", &[]),
            ("old", &[]),
        ] {
            assert_eq!(found(&hosts, name), addresses, "{name}");
        }
    }

    #[test]
    fn semantics_4_unreadable_hosts_file_is_a_local_error() {
        assert!(Hosts::read(Err(io::ErrorKind::NotFound.into())).is_ok(), "there need not be one");
        let error = Hosts::read(Err(io::ErrorKind::PermissionDenied.into())).unwrap_err();
        assert!(error.contains("/etc/hosts"), "{error}");
        let latin = Hosts::read(Ok(b"127.0.0.1 shop # caf\xe9\n".to_vec())).expect("it is read");
        assert_eq!(found(&latin, "shop"), ["127.0.0.1"]);
    }
}
