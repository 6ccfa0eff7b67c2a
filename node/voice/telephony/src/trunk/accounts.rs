//! Distinguishes the inbound calls of several accounts at one carrier, which all come from the same addresses.

use std::cmp::Reverse;

use strowger_model::ids::TrunkName;
use strowger_model::site::{CallerId, Site, TrunkSpec};
use strowger_sip::message::{HeaderName, NameAddr, Request, Uri};

/// Minimum length of the base number of a DID range.
const BASE_DIGITS_MIN: usize = 6;

/// The trunk whose account best matches a request; the first one if none matches.
pub(super) fn best_match<'s>(
    site: &Site,
    request: &Request,
    trunks: &[(&'s TrunkName, &'s TrunkSpec)],
) -> Option<(&'s TrunkName, &'s TrunkSpec)> {
    if trunks.len() < 2 {
        return trunks.first().copied();
    }
    let party = request.headers.get(&HeaderName::PCalledPartyId).and_then(NameAddr::parse);
    let called = [Some(request.uri.clone()), party.map(|addr| addr.uri), request.headers.to().map(|to| to.uri)];
    trunks.iter().copied().min_by_key(|(_, trunk)| {
        let users = called.each_ref().map(|uri| score(site, trunk, &uri.as_ref()?.user_text()?));
        let domain = trunk.registrar().and_then(Uri::parse).filter(|uri| uri.socket_address().is_none());
        let is_called_domain =
            |domain: Uri| called.iter().flatten().any(|uri| uri.host.eq_ignore_ascii_case(&domain.host));
        Reverse((users, domain.is_some_and(is_called_domain)))
    })
}

/// Scores how well the called `user` matches a trunk's account. The account name scores highest, then the account's
/// number in any format, then a DID range, where a longer base number scores higher.
fn score(site: &Site, trunk: &TrunkSpec, user: &str) -> Option<usize> {
    let account = trunk.account.as_ref()?;
    if user == account.user || user == account.login() {
        return Some(usize::MAX);
    }
    let caller_id = match &trunk.caller_id {
        CallerId::Fixed(number) | CallerId::Passthrough { prepend: number, .. } => number,
    };
    let called = national(site, user);
    let matches = [(&account.user, 2), (caller_id, 1)].into_iter().filter_map(|(number, rank)| {
        let number = national(site, number);
        let base = if number == called { number } else { number.trim_end_matches('0') };
        (base.len() >= BASE_DIGITS_MIN && called.starts_with(base)).then_some(2 * base.len() + rank)
    });
    matches.max()
}

/// A number without its parameters, trunk prefix or the tenant's country code.
fn national<'n>(site: &Site, number: &'n str) -> &'n str {
    let digits = number.split(';').next().unwrap_or("").trim_start_matches(['+', '0']);
    let is_national = number.starts_with('0') && !number.starts_with("00");
    digits.strip_prefix(site.numbering.country.as_str()).filter(|_| !is_national).unwrap_or(digits)
}
