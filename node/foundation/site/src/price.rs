//! A client's contract terms: the SLA and prices on which its monthly statements are based.

use strowger_model::conversation::Medium;
use strowger_model::site::{ClientSpec, PriceSpec, PricedUnit};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section};

use super::call_limits::{format_amount, parse_money};
use super::keys::{GlobalKey, SiteKey};
use super::read::{SiteReader, check_reference, invalid_value, value_error};
use super::{bind, display};
use crate::limits;

type ClientKey = SiteKey<ClientSpec>;
type PriceKey = SiteKey<Price>;

/// A partially parsed price.
#[derive(Clone, Default)]
pub(super) struct Price {
    /// The billing unit. An outcome's name is filled in later.
    unit: Option<PricedUnit>,
    amount: u64,
}

pub(super) const TENANT: &[GlobalKey] = &[
    GlobalKey::texts(
        "issuer",
        "[\"Example Ltd\", \"1 High Street\"]",
        "your company's name and address lines on statements; defaults to the tenant name",
        |_, site, texts| {
            site.issuer = statement_lines(texts)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|site| display::list(&site.issuer)),
    GlobalKey::texts(
        "statement_footer",
        "[\"Payable within 30 days.\"]",
        "closing lines of statements, such as payment terms and bank details",
        |_, site, texts| {
            site.statement_footer = statement_lines(texts)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|site| display::list(&site.statement_footer)),
];

fn statement_lines(texts: Vec<Located<String>>) -> Result<Vec<String>, OperatorError> {
    let (max_lines, max_chars) = (limits::STATEMENT_LINES_MAX, limits::STATEMENT_LINE_CHARS_MAX);
    let line = |(index, text): (usize, Located<String>)| {
        if index >= max_lines || text.value.chars().count() > max_chars || text.value.contains(char::is_control) {
            let next = format!("use at most {max_lines} lines of {max_chars} characters, each a list item");
            return Err(value_error("the text does not fit on a statement", next, text.location));
        }
        Ok(text.value)
    };
    texts.into_iter().enumerate().map(line).collect()
}

pub(super) const CLIENT: &[ClientKey] = &[
    ClientKey::texts(
        "address",
        "[\"Acme Ltd\", \"2 Market Street\"]",
        "the client's legal name and address lines on statements; defaults to `title`",
        |_, client, texts| {
            client.address = statement_lines(texts)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|client| display::list(&client.address)),
    ClientKey::seconds(
        "sl_s",
        "20",
        1..=3_600,
        "service level threshold for the client's [monthly \
         statement](../crm/clients.md); defaults to the lowest `sl_s` of its queues",
        |client| &mut client.sla.sl_ms,
    )
    .since(1),
    ClientKey::number("sl_percent", "80", 1..=100, "contracted service level goal", |client| {
        &mut client.sla.sl_percent
    })
    .since(1),
    ClientKey::enumeration("sl_formula", "\"SL-C\"", "service level formula; see a queue's `sl_formula`", |client| {
        &mut client.sla.sl_formula
    })
    .since(1),
    ClientKey::custom(
        "price",
        "[{per = \"call\", amount = \"0.80\"}, {per = \"month\", amount = \"500\"}]",
        "prices billed to the client; see below",
        |reader, client, section| {
            client.prices = reader.read_prices(section)?;
            Ok(())
        },
    )
    .since(1)
    .details(
        "A call belongs to the month in which it ended, in local time, and counts once, with its waits added up. \
         Prices and the agreed service level are those in force when it ended; the monthly fee is the last one \
         set. Minutes are rounded up, and only totals are rounded, to two decimals. `call`, `minute` and `outcome` \
         prices, outcomes and averages cover only connected calls (`contacts`). A campaign call that is marked as \
         an answering machine is not a contact, but its dial and agent hours are billed, and that outcome if it \
         has a price. A transferred call is billed one outcome per agent, so that a sale survives a transfer; \
         outcomes chosen in another client's queue are omitted. A priced outcome or campaign `conversion` that \
         several agents choose counts once, for the last of them. A missing outcome is listed as `required outcome \
         not given` or `no outcome`.",
    )
    .display_with(|client| display::list(client.prices.iter().map(format_price))),
    ClientKey::bound(
        "agent_cost_per_minute",
        "\"0.40\"",
        "internal cost per agent minute (talk, hold and wrap-up), in the tenant's `currency`; \
         hidden from the client",
        |client| bind::parsed(&mut client.agent_minute, |text| parse_money(&text)),
    )
    .since(1)
    .details(
        "Your costs on a statement are `maintenance_per_month` and those of calls: these minutes, outbound minutes at your `[[rate]]`, toll-free \
         minutes at the number's `cost_per_minute` from the answer, including IVR and queue time, and a trunk's \
         `rental_per_month`, split equally among its `rental_clients`, by default all clients. Only administrators \
         and supervisors see them.",
    )
    .display_with(|client| display::optional(client.agent_minute.map(format_amount))),
    ClientKey::bound(
        "maintenance_per_month",
        "\"120.00\"",
        "internal monthly cost of maintenance, in the tenant's `currency`; hidden from the client",
        |client| bind::parsed(&mut client.maintenance, |text| parse_money(&text)),
    )
    .since(4)
    .display_with(|client| display::optional(client.maintenance.map(format_amount))),
];

pub(super) const PRICE: &[PriceKey] = &[
    PriceKey::text(
        "per",
        "\"call\"",
        "billing unit: handled `call`, `minute` of talk time (rounded up), `outcome`, `month`, \
         `agent_hour`, a campaign's `dial`, `agentless_minute` or completed `survey`, \
         a handled conversation (`chat`, `email`, `sms`, `connector`, `fax`), or `sms_part` sent",
        |_, price, text| {
            price.unit = Some(match text.value.as_str() {
                "call" => PricedUnit::Call,
                "minute" => PricedUnit::Minute,
                "outcome" => PricedUnit::Outcome(String::new()),
                "month" => PricedUnit::Month,
                "sms_part" => PricedUnit::SmsPart,
                "dial" => PricedUnit::Dial,
                "agentless_minute" => PricedUnit::AgentlessMinute,
                "survey" => PricedUnit::Survey,
                "agent_hour" => PricedUnit::AgentHour,
                other => {
                    let next = "use \"call\", \"minute\", \"outcome\", \"month\", \"sms_part\", \
                                \"dial\", \"agentless_minute\", \"survey\", \"agent_hour\" \
                                or a channel such as \"chat\"";
                    let unit = Medium::from_name(other).map(PricedUnit::Conversation);
                    unit.ok_or_else(|| invalid_value(&text, "a valid billing unit", next))?
                }
            });
            Ok(())
        },
    )
    .since(1)
    .details(
        "`dial` bills each dial, answered or not, even if the lead's attempt was refunded. `agentless_minute` \
         bills each started minute from the answer, even a machine's, to the end or an agent's answer. `survey` \
         bills each call that completed a survey within its quotas. `agent_hour` covers preview, dialling, talk, \
         hold and wrap-up of the client's queue and campaign calls, summed and rounded down to three decimals. So \
         that no time is billed to two clients, it excludes idle time, skipped previews, manual calls, second \
         lines, conversations and work in another client's queue. Erasure changes none of these charges. A \
         conversation that an agent accepted is billed once, when it is first closed, except spam and merged \
         duplicates; outcome prices apply too. `sms_part` bills each part that the carrier accepted. Conversation \
         and SMS totals come from the 15-minute statistics of the client's queues while it owned them, at the \
         prices in force at the end of each interval.",
    )
    .required(),
    PriceKey::manual("name", "\"order\"", "the billable `[[outcome]]`").since(1),
    PriceKey::bound("amount", "\"0.80\"", "unit price, in the tenant's `currency`", |price| {
        bind::parsed(&mut price.amount, |text| parse_money(&text))
    })
    .since(1)
    .required(),
];

/// Formats a price, such as `call 0.80`.
fn format_price(price: &PriceSpec) -> String {
    let unit = match &price.per {
        PricedUnit::Outcome(name) => name.as_str(),
        other => other.as_str(),
    };
    format!("{unit} {}", format_amount(price.amount))
}

impl SiteReader<'_> {
    fn read_prices(&mut self, section: &mut Section<'_, '_>) -> Result<Vec<PriceSpec>, OperatorError> {
        let sections = section.sections("price")?;
        if sections.len() > limits::PRICES_MAX {
            let what = format!("a client has {} prices", sections.len());
            let next = format!("use at most {}", limits::PRICES_MAX);
            return Err(value_error(what, next, section.location()));
        }
        let mut prices: Vec<PriceSpec> = Vec::with_capacity(sections.len());
        for entry in sections {
            let location = entry.location();
            let price = self.read_price(entry)?;
            if prices.iter().any(|other| other.per == price.per) {
                let what = format!("duplicate price for {}", format_price(&price));
                let error = OperatorError::new(code::SITE_DUPLICATE, what, "remove one of them");
                return Err(error.at(location));
            }
            prices.push(price);
        }
        Ok(prices)
    }

    fn read_price(&mut self, mut section: Section<'_, '_>) -> Result<PriceSpec, OperatorError> {
        let price = self.read_keys(&[PRICE], &mut section)?;
        let fail = |what: &str, next: &str| Err(value_error(what, next, section.location()));
        let name = section.peek("name").map(str::to_owned);
        let per = match (price.unit.unwrap_or(PricedUnit::Call), name) {
            (PricedUnit::Outcome(_), None) => {
                return fail("a per-outcome price requires `name`", "add name = \"order\"");
            }
            (PricedUnit::Outcome(_), Some(name)) => {
                // Outcomes are read later.
                self.priced_outcomes.push(Located { value: name.clone(), location: section.location() });
                PricedUnit::Outcome(name)
            }
            (_, Some(_)) => {
                let next = "set per = \"outcome\", or remove `name`";
                return fail("`name` only applies to a per-outcome price", next);
            }
            (unit, None) => unit,
        };
        Ok(PriceSpec { per, amount: price.amount })
    }

    /// Checks the outcomes referenced by prices, once all sections are read.
    pub(super) fn check_priced_outcomes(&self) -> Result<(), OperatorError> {
        let known = self.parsed.site.all_outcomes();
        let known = known.map(String::as_str);
        self.priced_outcomes
            .iter()
            .try_for_each(|outcome| check_reference("outcome", &outcome.value, &outcome.location, known.clone()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::ids::ClientName;
    use strowger_model::site::{ReportInterval, ReportSchedule};

    use super::*;

    /// Parses a site with a client that has `keys`, followed by the `extra` sections.
    fn site(keys: &str, extra: &str) -> Result<strowger_model::site::Site, OperatorError> {
        let text = format!(
            r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
[[outcome]]
name = "order"
[[client]]
name = "acme"
{keys}
{extra}"#
        );
        super::super::read("site.toml", &text, &BTreeMap::new()).map(|parsed| parsed.site)
    }

    #[test]
    fn parses_client_sla_and_prices() {
        let keys = r#"sl_s = 15
sl_percent = 90
agent_minute = "0.4"
price = [{ per = "minute", amount = "0.35" }, { per = "outcome", name = "order", amount = "5" }]"#;
        let report = "[[report]]\nname = \"bill\"\nof = \"statement\"\nclient = \"acme\"\nfolder = \"acme\"";
        let site = site(keys, report).expect("valid");
        let acme = &site.clients[&ClientName::from("acme")];
        assert_eq!((acme.sla.sl_ms, acme.sla.sl_percent), (15_000, Some(90)));
        assert_eq!(acme.agent_minute, Some(400_000));
        let prices: Vec<String> = acme.prices.iter().map(format_price).collect();
        assert_eq!(prices, ["minute 0.35", "order 5.00"]);
        let report = site.reports.values().next().expect("one report");
        assert_eq!((report.schedule, report.interval), (ReportSchedule::Month, ReportInterval::Whole));
    }

    #[test]
    fn service_level_threshold_defaults_to_that_of_the_clients_queue() {
        for (keys, expected_ms) in [("", 45_000), ("sl_s = 20", 20_000)] {
            let site = site(keys, "[[queue]]\nname = \"main\"\nclient = \"acme\"\nsl_s = 45").expect("valid");
            assert_eq!(site.clients[&ClientName::from("acme")].sla.sl_ms, expected_ms);
        }
    }

    #[test]
    fn invalid_prices_and_statements_are_rejected() {
        let statement = "[[report]]\nname = \"a\"\nof = \"statement\"\nfolder = \"a\"\n";
        let daily = format!("{statement}client = \"acme\"\nevery = \"day\"\n");
        let table = format!("{statement}client = \"acme\"\nformat = \"csv\"\n");
        for (keys, extra, expected) in [
            ("price = [{ per = \"hour\", amount = \"1\" }]", "", "use \"call\""),
            ("price = [{ per = \"call\", amount = \"x\" }]", "", "valid amount"),
            ("price = [{ per = \"call\" }]", "", "is missing `amount`"),
            ("price = [{ per = \"outcome\", amount = \"1\" }]", "", "add name"),
            ("price = [{ per = \"outcome\", name = \"oder\", amount = \"1\" }]", "", "did you mean `order`"),
            (
                "price = [{ per = \"month\", amount = \"1\" }, { per = \"month\", amount = \"2\" }]",
                "",
                "duplicate price",
            ),
            ("", statement, "requires `client`"),
            ("address = [\"a\\nb\"]", "", "does not fit on a statement"),
            ("", "[[report]]\nname = \"a\"\nfolder = \"a\"\nformat = \"html\"\nof = \"calls\"", "remove `type`"),
            ("", daily.as_str(), "always monthly"),
            ("", table.as_str(), "have a fixed format"),
        ] {
            let error = site(keys, extra).map(|_| ()).expect_err(expected).to_string();
            assert!(error.contains(expected), "{keys}{extra}: {error}");
        }
    }
}
