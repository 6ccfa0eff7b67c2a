//! The `[public]` section: the public address of a NAT router in front of the cluster.

use std::net::IpAddr;

use strowger_platform::fault::OperatorError;
use strowger_platform::toml_reader::Located;

use super::keys::PublicKey;
use super::read::{Part, SiteReader, invalid_value, parse_value, value_error};
use super::sources::network;
use super::whole::unusable_reason;
use super::{bind, words};

pub(super) const PUBLIC: &[PublicKey] = &[
    PublicKey::bound(
        "address",
        "\"203.0.113.5\"",
        "public IP address of the NAT router, as seen by carriers and remote phones",
        |public| {
            bind::resolved(&mut public.address, |reading, text| address(&text, &reading.read.site.service_addresses))
        },
    )
    .since(1)
    .required(),
    PublicKey::texts(
        "inside",
        "[\"10.0.0.0/8\", \"192.168.0.0/16\"]",
        "local networks, whose phones and trunks reach the service addresses without NAT",
        |_, public, texts| {
            public.inside.clear();
            for text in &texts {
                let network = network(text)?;
                if network.prefix_len() == 0 {
                    let next = "list only the networks behind the NAT router";
                    return Err(invalid_value(text, "allowed: it matches every address", next));
                }
                public.inside.push(network);
            }
            Ok(())
        },
    )
    .since(1)
    .display_with(|public| words::list(&public.inside).replace(',', ", ")),
];

fn address(text: &Located<String>, service_addresses: &[IpAddr]) -> Result<IpAddr, OperatorError> {
    let address = parse_value(text, "an IP address")?;
    let why = if service_addresses.contains(&address) {
        Some("it is a service address")
    } else if address.is_ipv6() {
        Some("NAT does not apply to IPv6")
    } else {
        unusable_reason(address)
    };
    why.map_or(Ok(address), |why| {
        let what = format!("invalid public address {address}: {why}");
        let next = "use the address that carriers see, or remove [public] if there is no NAT";
        Err(value_error(what, next, &text.place))
    })
}

impl SiteReader<'_> {
    pub(super) fn public(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let public = self.read_keys(&[PUBLIC], &mut part)?;
        let own = public.address;
        if let Some(network) = public.inside.iter().find(|inside| inside.contains(&own)) {
            let what = format!("public address {own} is in the local network {network}");
            let next = "use the address that carriers see, or change `inside`";
            let place = part.key_location("inside").or_else(|| part.key_location("address"));
            let place = place.unwrap_or_else(|| part.location());
            return Err(value_error(what, next, place));
        }
        self.read.site.public = Some(public);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::site::NatSpec;

    use super::super::diff::difference;
    use super::super::{ParsedSite, read};
    use super::*;

    /// Parses a site whose `[public]` section starts on line 6.
    fn site(public: &str) -> Result<ParsedSite, OperatorError> {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.168.1.10\"]\n[tenant]\nname = \"t\"\n\
             domain = \"t.example\"\n{public}"
        );
        read("site.toml", &text, &BTreeMap::new())
    }

    #[test]
    fn networks_inside_are_the_private_ones_unless_written() {
        let usual = site("[public]\naddress = \"203.0.113.5\"\n").expect("valid");
        let usual = usual.site.public.expect("[public] is set");
        let address = IpAddr::from([203, 0, 113, 5]);
        let expected = NatSpec { address, ..NatSpec::default() };
        assert_eq!((&usual, usual.inside.len()), (&expected, 8));
        let own = site("[public]\naddress = \"203.0.113.5\"\ninside = [\"10.1.0.0/16\"]\n");
        let own = own.expect("valid").site;
        let inside = own.public.as_ref().map(|own| words::list(&own.inside));
        assert_eq!(inside.as_deref(), Some("10.1.0.0/16"));
        let none = site("").expect("valid").site;
        assert_eq!(none.public, None);
        let lines = difference(Some(&none), &own).lines;
        assert_eq!(lines, ["+ public address 203.0.113.5"]);
    }

    #[test]
    fn address_that_carriers_cannot_see_is_refused() {
        for (public, line, words) in [
            ("inside = [\"10.0.0.0/8\"]", 6, "is missing `address`"),
            ("address = \"router\"", 7, "not an IP address"),
            ("address = \"192.168.1.10\"", 7, "is a service address"),
            ("address = \"2001:db8::5\"", 7, "IPv6"),
            ("address = \"192.168.1.1\"", 7, "192.168.0.0/16"),
            ("address = \"203.0.113.5\"\ninside = [\"0.0.0.0/0\"]", 8, "every address"),
        ] {
            let fault = site(&format!("[public]\n{public}\n")).map(drop);
            let fault = fault.expect_err(public).to_string();
            let place = format!("site.toml:{line}");
            assert!(fault.contains(&place) && fault.contains(words), "{fault}");
        }
    }
}
