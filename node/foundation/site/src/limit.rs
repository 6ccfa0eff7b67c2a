//! Outbound call limits: the keys shared by extensions, clients and trunks, rates, and default call barring.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use strowger_dialplan::numbering;
use strowger_model::countries::{self, LocalNumberLength};
use strowger_model::pbx::dial_plan::outbound_route;
use strowger_model::security::usage::ISLANDS;
use strowger_model::site::{ClientSpec, ExtensionSpec, LimitSpec, NumberRule, RateSpec, Site, TrunkSpec};
use strowger_model::time::TimeMs;
use strowger_platform::fault::OperatorError;
use strowger_platform::toml_reader::Located;

use super::keys::{ExtensionKey, GlobalKey, SiteKey, TrunkKey};
use super::read::{Part, SiteReader, duplicate, invalid_value};
use super::{bind, describe, premium, range, words};

const COUNT_MAX: u64 = 1_000_000_000;
const BEGINNING_DIGITS_MAX: usize = 20;
/// Maximum integer and fractional digits of an amount of money.
const AMOUNT_DIGITS: (usize, usize) = (9, 6);
/// UTC offset transitions are precomputed for 2020 to 2060, given in seconds since 1970.
const CLOCK_S: (i64, i64) = (1_577_836_800, 2_840_140_800);
/// The North American international prefix. A site without a country bars it, along with `+` and `00`.
const ABROAD_IN_AMERICA: &str = "011";

/// Appends the shared limit keys to a section's own keys.
macro_rules! limit_keys {
    ($spec:ty: $($own:expr),*) => {
        &[
            $($own,)*
            SiteKey::<$spec>::number(
                "calls_per_hour",
                "60",
                0..=COUNT_MAX,
                "maximum outbound calls in any hour. See [toll fraud](../operators/toll-fraud.md)",
                |spec| &mut spec.limits.calls_per_hour,
            ).since(1)
            .display_with(|spec| most(spec.limits.calls_per_hour)),
            SiteKey::<$spec>::number(
                "minutes_per_day",
                "600",
                0..=COUNT_MAX,
                "maximum outbound minutes per day in the tenant's `timezone`, rounded up per \
                 call; calls are disconnected at the limit",
                |spec| &mut spec.limits.minutes_per_day,
            ).since(1)
            .display_with(|spec| most(spec.limits.minutes_per_day)),
            SiteKey::<$spec>::number(
                "minutes_per_month",
                "6000",
                0..=COUNT_MAX,
                "like `minutes_per_day`, but per month",
                |spec| &mut spec.limits.minutes_per_month,
            ).since(1)
            .display_with(|spec| most(spec.limits.minutes_per_month)),
            SiteKey::<$spec>::bound(
                "cost_per_day",
                "\"20.00\"",
                "daily outbound spending limit in the tenant's `currency`, priced by `[[rate]]`",
                |spec| bind::parsed(&mut spec.limits.cost_per_day, |text| parse_money(&text)),
            ).since(1)
            .display_with(|spec| most(spec.limits.cost_per_day.map(format_amount))),
            SiteKey::<$spec>::bound(
                "cost_per_month",
                "\"200.00\"",
                "like `cost_per_day`, but per month",
                |spec| bind::parsed(&mut spec.limits.cost_per_month, |text| parse_money(&text)),
            ).since(1)
            .display_with(|spec| most(spec.limits.cost_per_month.map(format_amount))),
            SiteKey::<$spec>::texts(
                "countries",
                "[\"JP\", \"82\"]",
                "allowed countries in addition to the home country and those in `[tenant]`: ISO \
                 code, calling code or `all`. Premium-rate numbers stay barred",
                |_, spec, texts| {
                    spec.limits.numbers.extend(countries_open(&texts)?);
                    spec.limits.is_free = false;
                    Ok(())
                },
            ).since(1)
            .display_with(|spec| countries_of(&spec.limits.numbers)),
            SiteKey::<$spec>::texts(
                "numbers_open",
                "[\"+8190\"]",
                "allowed number prefixes; the longest match wins",
                |reading, spec, texts| {
                    let rules = rules(&reading.read.site, &texts, NumberRule::allow)?;
                    spec.limits.numbers.extend(rules);
                    spec.limits.is_free = false;
                    Ok(())
                },
            ).since(1)
            .display_with(|spec| beginnings_of(&spec.limits.numbers, true)),
            SiteKey::<$spec>::texts(
                "numbers_closed",
                "[\"+8610\"]",
                "barred number prefixes",
                |reading, spec, texts| {
                    let rules = rules(&reading.read.site, &texts, NumberRule::deny)?;
                    spec.limits.numbers.extend(rules);
                    Ok(())
                },
            ).since(1)
            .display_with(|spec| beginnings_of(&spec.limits.numbers, false)),
            SiteKey::<$spec>::bound(
                "hours_out",
                "\"office\"",
                "[business hours](../operators/business-hours.md) outside which new outbound calls are barred",
                |spec| bind::hours(&mut spec.limits.hours),
            ).since(1),
        ]
    };
}

pub(super) const EXTENSION: &[ExtensionKey] = limit_keys!(ExtensionSpec:
    ExtensionKey::bound(
        "client",
        "\"acme\"",
        "client that its outbound calls are made for; the client's limits also apply",
        |extension| bind::client(&mut extension.client),
    ).since(1)
);

pub(super) const CLIENT: &[SiteKey<ClientSpec>] = limit_keys!(ClientSpec:
    SiteKey::<ClientSpec>::number(
        "calls_out",
        "10",
        0..=COUNT_MAX,
        "maximum concurrent outbound calls for the client",
        |client| &mut client.limits.calls,
    ).since(1)
    .display_with(|client| most(client.limits.calls))
);

pub(super) const TRUNK: &[TrunkKey] = limit_keys!(TrunkSpec:
    TrunkKey::number(
        "calls_out",
        "20",
        0..=COUNT_MAX,
        "maximum concurrent outbound calls; `channels` also counts inbound calls",
        |trunk| &mut trunk.limits.calls,
    ).since(1)
    .display_with(|trunk| most(trunk.limits.calls))
);

/// Keys of `[tenant]`, read after the numbering plan keys.
pub(super) const TENANT: &[GlobalKey] = &[
    GlobalKey::text("currency", "\"CNY\"", "three-letter currency code for all prices and limits", |_, site, text| {
        if text.value.len() != 3 || !text.value.bytes().all(|one| one.is_ascii_uppercase()) {
            let next = "use a three-letter code, such as \"EUR\"";
            return Err(invalid_value(&text, "a currency code", next));
        }
        site.tariff.currency = text.value;
        Ok(())
    })
    .since(1)
    .display_with(|site| words::non_empty(&site.tariff.currency)),
    GlobalKey::texts(
        "countries",
        "[\"HK\", \"853\"]",
        "countries that all extensions may call in addition to the home country: ISO code, \
         calling code or `all`. Without `country`, all are barred unless listed here. See [call \
         barring](../operators/toll-fraud.md#call-barring)",
        |_, site, texts| {
            site.tariff.numbers.extend(countries_open(&texts)?);
            Ok(())
        },
    )
    .since(1)
    .display_with(|site| countries_of(&custom_rules(site))),
    GlobalKey::texts(
        "numbers_open",
        "[\"+852900\"]",
        "otherwise barred prefixes that all extensions may call",
        |_, site, texts| {
            let rules = rules(site, &texts, NumberRule::allow)?;
            site.tariff.numbers.extend(rules);
            Ok(())
        },
    )
    .since(1)
    .display_with(|site| beginnings_of(&custom_rules(site), true)),
    GlobalKey::texts(
        "numbers_closed",
        "[\"12580\"]",
        "additional prefixes barred for all extensions",
        |_, site, texts| {
            let rules = rules(site, &texts, NumberRule::deny)?;
            site.tariff.numbers.extend(rules);
            Ok(())
        },
    )
    .since(1)
    .display_with(|site| beginnings_of(&custom_rules(site), false)),
];

pub(super) const RATE: &[SiteKey<RateSpec>] = &[
    SiteKey::<RateSpec>::manual(
        "prefix",
        "\"+86\"",
        "number prefix; the longest match wins, and an empty prefix matches all numbers",
    )
    .since(1)
    .required(),
    SiteKey::<RateSpec>::bound(
        "per_minute",
        "\"0.10\"",
        "price per minute or part minute, in the tenant's `currency`",
        |rate| bind::parsed(&mut rate.per_minute, |text| parse_money(&text)),
    )
    .since(1)
    .required()
    .display_with(|rate| format_amount(rate.per_minute)),
];

fn most(limit: Option<impl Display>) -> String {
    limit.map_or_else(|| "no limit".to_owned(), |limit| limit.to_string())
}

/// Formats an amount in millionths as a decimal.
pub fn format_amount(millionths: u64) -> String {
    let rest = format!("{:06}", millionths % 1_000_000);
    let rest = rest.trim_end_matches('0');
    format!("{}.{rest:0<2}", millionths / 1_000_000)
}

/// Parses an amount of money such as `0.035` into millionths.
pub(super) fn parse_money(text: &Located<String>) -> Result<u64, OperatorError> {
    let amount = text.value.as_str();
    let (whole, rest) = amount.split_once('.').unwrap_or((amount, ""));
    let is_plain = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
    let (before, behind) = AMOUNT_DIGITS;
    let fits = (1..=before).contains(&whole.len()) && rest.len() <= behind;
    let millionths = format!("{whole}{rest:0<behind$}").parse::<u64>().ok();
    let millionths = millionths.filter(|_| fits && is_plain(whole) && is_plain(rest));
    millionths.ok_or_else(|| invalid_value(text, "a valid amount", "use a value such as \"20.00\""))
}

/// Normalises a configured prefix to the forms in which numbers are matched. Bare digits may start either a short code
/// or a national number, so they yield both.
fn beginnings(site: &Site, text: &Located<String>) -> Result<Vec<String>, OperatorError> {
    let plain = numbering::strip_separators(&text.value);
    let plain = plain.filter(|plain| plain.len() <= BEGINNING_DIGITS_MAX);
    let Some(written) = plain.as_deref() else {
        let next = "use digits, such as \"+8190\" or \"118\"";
        return Err(invalid_value(text, "a valid number prefix", next));
    };
    let rules = &site.numbering;
    let behind = |prefix: &str| {
        let rest = written.strip_prefix(prefix);
        rest.filter(|_| !prefix.is_empty())
    };
    let abroad = behind("+").or_else(|| behind(&rules.international_prefix));
    if let Some(abroad) = abroad.or_else(|| behind("00")) {
        return Ok(vec![format!("+{abroad}")]);
    }
    if rules.country.is_empty() || written.is_empty() {
        return Ok(vec![written.to_owned()]);
    }
    Ok(match behind(&rules.trunk_prefix) {
        Some(national) => vec![format!("+{}{national}", rules.country)],
        None => vec![written.to_owned(), format!("+{}{written}", rules.country)],
    })
}

fn rules(
    site: &Site,
    texts: &[Located<String>],
    rule: fn(String) -> NumberRule,
) -> Result<Vec<NumberRule>, OperatorError> {
    let mut rules = Vec::new();
    for text in texts {
        rules.extend(beginnings(site, text)?.into_iter().map(rule));
    }
    Ok(rules)
}

/// Allow rules for these countries.
fn countries_open(texts: &[Located<String>]) -> Result<Vec<NumberRule>, OperatorError> {
    let mut rules = Vec::new();
    for text in texts {
        if text.value == "all" {
            rules.push(NumberRule::allow("+"));
            rules.extend(islands().map(NumberRule::allow));
            continue;
        }
        let digits = text.value.strip_prefix('+').unwrap_or(&text.value);
        let is_code = (1..=4).contains(&digits.len())
            && digits.bytes().all(|byte| byte.is_ascii_digit())
            && !digits.starts_with('0');
        let code = match countries::lookup(&text.value) {
            Some(country) => country.code,
            None if is_code => digits,
            None => {
                let next = "use an ISO code or calling code, such as \"JP\" or \"81\", or \"all\"";
                return Err(invalid_value(text, "a known country", next));
            }
        };
        rules.push(NumberRule::allow(format!("+{code}")));
    }
    Ok(rules)
}

/// Prefixes of the NANP islands, which share country code 1 with the USA but cost more.
fn islands() -> impl Iterator<Item = String> {
    ISLANDS.iter().map(|area| format!("+1{area}"))
}

/// The default rules, which bar international and premium-rate numbers. Without a country, every number with a country
/// code counts as international, and domestic premium-rate prefixes are unknown.
fn usual_rules(site: &Site) -> Vec<NumberRule> {
    let home = &site.numbering.country;
    // A PBX behind a trunk may have extensions that start with the same digits.
    let is_beyond = |digits: &str| {
        let mut whole = site.routes.iter().filter(|route| route.strip == 0 && route.is_plain());
        whole.any(|route| {
            let prefix = route.prefix.as_str();
            !prefix.is_empty() && (digits.starts_with(prefix) || prefix.starts_with(digits))
        })
    };
    let services = premium::short_code_prefixes(home).iter();
    let services = services.filter(|digits| !is_beyond(digits));
    let services = services.map(|digits| (*digits).to_owned());
    let closed = islands().chain(services);
    let mut rules = vec![NumberRule::deny("+")];
    rules.push(if home.is_empty() {
        NumberRule::deny(ABROAD_IN_AMERICA)
    } else {
        NumberRule::allow(format!("+{home}"))
    });
    rules.extend(closed.map(NumberRule::deny));
    rules.extend(premium::rules());
    rules.extend(reachable_premium_rules(site));
    // Allow the external numbers that the site itself routes to.
    let named = describe::reachable_targets(site).into_iter().filter_map(|target| {
        let (_, number) = outbound_route(site, target.strip_prefix("outside:")?)?;
        Some(site.normalize_number(&number))
    });
    let house = LimitSpec::default();
    let named = named.filter(|number| !house.allows_number(&rules, number, true));
    let named: Vec<NumberRule> = named.map(NumberRule::allow).collect();
    rules.extend(named);
    rules
}

/// The premium-rate rules within any allowed prefix. The other ranges are barred as international, and would only
/// enlarge the stored site.
fn reachable_premium_rules(site: &Site) -> Vec<NumberRule> {
    let country = &site.numbering.country;
    let home = (!country.is_empty()).then(|| format!("+{country}"));
    let rules = all_limits(site).flat_map(|limits| &limits.numbers);
    let open = rules.chain(&site.tariff.numbers).filter(|rule| rule.is_open);
    let open: BTreeSet<&String> = open.map(|rule| &rule.prefix).chain(&home).collect();
    let is_reachable = |rule: &&NumberRule| open.iter().any(|prefix| rule.prefix.starts_with(prefix.as_str()));
    premium::plan_rules().iter().filter(is_reachable).cloned().collect()
}

/// The tenant-wide rules that the site file adds to the defaults.
pub(super) fn custom_rules(site: &Site) -> Vec<NumberRule> {
    let mut usual = usual_rules(site);
    usual.extend(premium::RETIRED.iter().copied().map(NumberRule::deny));
    let all = site.tariff.numbers.iter();
    all.filter(|rule| !usual.contains(rule)).cloned().collect()
}

pub(super) fn all_limits(site: &Site) -> impl Iterator<Item = &LimitSpec> {
    let extensions = site.extensions.values().map(|spec| &spec.limits);
    let clients = site.clients.values().map(|spec| &spec.limits);
    let trunks = site.trunks.values().map(|spec| &spec.limits);
    extensions.chain(clients).chain(trunks)
}

pub(super) fn describe_allowed(site: &Site) -> String {
    if site.tariff.numbers.is_empty() {
        return "extensions may call any external number, including premium-rate numbers: this site \
         configuration predates call barring"
            .to_owned();
    }
    let own = custom_rules(site);
    let has_country = !site.numbering.country.is_empty();
    if own.contains(&NumberRule::allow("+")) {
        return if has_country {
            "premium-rate numbers are barred for extensions".to_owned()
        } else {
            "international premium-rate numbers and all numbers starting with 011 are barred for extensions".to_owned()
        };
    }
    let unknown = "numbers starting with +, 00 or 011 are barred for extensions";
    match opened(&own) {
        None if has_country => "international and premium-rate numbers are barred for extensions".to_owned(),
        None => format!("{unknown}: without country in [tenant] they count as international"),
        Some(opened) if !has_country => format!("{unknown}, except {opened}"),
        Some(opened) => format!(
            "extensions may call domestic numbers and {opened}; other international and \
             premium-rate numbers are barred"
        ),
    }
}

/// Describes the additional numbers that only some extensions may call.
pub(super) fn describe_exceptions(site: &Site) -> Vec<String> {
    let mut all: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (extension, spec) in &site.extensions {
        if let Some(opened) = opened(&spec.limits.numbers) {
            all.entry(opened).or_default().push(extension.as_str());
        }
    }
    let line = |(opened, extensions): (String, Vec<&str>)| {
        let extensions = range::collapse(extensions.into_iter()).join(", ");
        format!("{extensions} may also call {opened}")
    };
    all.into_iter().map(line).collect()
}

/// Lists the countries and prefixes that these rules allow.
fn opened(rules: &[NumberRule]) -> Option<String> {
    let parts = [countries_of(rules), beginnings_of(rules, true)];
    let parts: Vec<String> = parts.into_iter().filter(|part| part != "none").collect();
    (!parts.is_empty()).then(|| parts.join(",").replace(',', ", "))
}

pub fn barring_reason(site: &Site, number: &str) -> &'static str {
    let number = site.normalize_number(number);
    let begins = |beginning: &str| number.starts_with(beginning);
    let own = custom_rules(site);
    let mut closed = own.iter().filter(|rule| !rule.is_open);
    // If the tenant-wide rules allow it, a more specific rule must have barred it.
    let is_open = LimitSpec::default().allows_number(&site.tariff.numbers, &number, true);
    if is_open || closed.any(|rule| begins(&rule.prefix)) {
        return "it is barred by the site configuration";
    }
    let home = &site.numbering.country;
    let is_service = premium::short_code_prefixes(home).iter().any(|one| begins(one));
    let is_in_plan = premium::plan_rules().iter().any(|rule| rule.matches(&number));
    if is_service || is_in_plan || premium::rules().any(|rule| rule.matches(&number)) {
        return "it is a premium-rate number";
    }
    if home.is_empty() {
        return "it may be international, since [tenant] has no country";
    }
    if begins("+") && !begins(&format!("+{home}")) {
        return "it is an international number";
    }
    "it is barred"
}

pub(super) fn missing_prerequisites(site: &Site) -> Option<String> {
    let has_costs = all_limits(site).any(LimitSpec::limits_cost) && site.tariff.rates.is_empty();
    has_costs.then(|| {
        "no [[rate]]: calls cannot be priced, so outbound calls subject to a spending limit are blocked".to_owned()
    })
}

/// The ISO code of the country that a rule allows in full, or `all`.
fn country_of(rule: &NumberRule) -> Option<&'static str> {
    let code = rule.prefix.strip_prefix('+').filter(|_| rule.is_open)?;
    if code.is_empty() {
        return Some("all");
    }
    countries::by_code(code).map(|country| country.letters)
}

/// Formats the countries that these rules allow, for diffs.
fn countries_of(rules: &[NumberRule]) -> String {
    words::list(rules.iter().filter_map(country_of))
}

/// Formats the allowed or barred prefixes other than whole countries, for diffs.
fn beginnings_of(rules: &[NumberRule], is_open: bool) -> String {
    // `all` implies the NANP islands.
    let has_all = rules.contains(&NumberRule::allow("+"));
    let is_island = |rule: &NumberRule| has_all && islands().any(|island| island == rule.prefix);
    let meant = rules.iter().filter(|rule| {
        let is_country = country_of(rule).is_some() || is_open && is_island(rule);
        rule.is_open == is_open && !is_country
    });
    words::list(meant.map(|rule| &rule.prefix))
}

/// Adds the settings derived from the site's country and time zone.
pub(super) fn apply_defaults(site: &mut Site) {
    (site.tariff.local_digits, site.tariff.national_digits) = digits(&site.numbering.country);
    let mut rules = usual_rules(site);
    rules.append(&mut site.tariff.numbers);
    site.tariff.numbers = rules;
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let (begin, end) =
        (Timestamp::from_second(CLOCK_S.0).unwrap_or_default(), Timestamp::from_second(CLOCK_S.1).unwrap_or_default());
    let first = (TimeMs(0), zone.to_offset(begin).seconds());
    let changes = zone.following(begin);
    let changes = changes.take_while(|change| change.timestamp() < end);
    let changes = changes.map(|change| {
        let at = u64::try_from(change.timestamp().as_millisecond()).unwrap_or(0);
        (TimeMs(at), change.offset().seconds())
    });
    site.tariff.offsets = [first].into_iter().chain(changes).collect();
    site.tariff.offsets.dedup_by_key(|(_, offset_s)| *offset_s);
}

/// The maximum lengths of a local number and of a national number dialled without a prefix. Anything longer must start
/// with a country code.
fn digits(country: &str) -> (u8, u8) {
    let Some(known) = countries::by_code(country) else {
        return (0, 0);
    };
    let (local, national) = match known.dialled {
        LocalNumberLength::Whole { longest, .. } => (6, longest),
        LocalNumberLength::Local { longest, .. } => {
            let national = match country {
                "1" | "7" | "54" | "91" => 10,
                // Mobile numbers are dialled without a prefix.
                "55" | "86" => 11,
                _ => 9,
            };
            (longest, national)
        }
    };
    let small = |digits: usize| u8::try_from(digits).unwrap_or(0);
    (small(local), small(national))
}

impl SiteReader<'_> {
    pub(super) fn rate(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(&[RATE], &mut part)?;
        let text = part.required("prefix")?;
        for prefix in beginnings(&self.read.site, &text)? {
            let rates = &mut self.read.site.tariff.rates;
            if rates.iter().any(|rate| rate.prefix == prefix) {
                return Err(duplicate("rate", &text));
            }
            rates.push(RateSpec { prefix, ..spec.clone() });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
