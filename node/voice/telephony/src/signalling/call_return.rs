//! Call return for agents: the feature code is replaced by the last caller's number, as if the phone had dialled it.
//!
//! Invariant: caller ID is attacker-controlled, so only numbers that click-to-call allows are accepted, never feature
//! codes or emergency numbers.

use std::sync::Arc;

use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_model::call::Caller;
use strowger_model::pbx::dial_plan::{Destination, FeatureCode, route};
use strowger_model::site::Site;

use crate::Shared;

/// Resolves toggle and call return codes in a dialled number.
pub fn resolve_number(shared: &Shared, site: &Arc<Site>, from: &Caller, dialled: String) -> String {
    let Some(extension) = &from.extension else {
        return dialled;
    };
    if dialled.starts_with('*')
        && let Some(code) = shared.state.read().toggle_code(site, extension, &dialled)
    {
        return code.to_owned();
    }
    if FeatureCode::for_site(site, &dialled) != Some(FeatureCode::Redial) {
        return dialled;
    }
    let last = {
        let state = shared.state.read();
        let extension_key = (site.tenant.clone(), extension.clone());
        state.last_caller(&extension_key).map(str::to_owned)
    };
    // If there is no number to return, the code is routed unchanged, and its handler reports that to the caller.
    let directory = shared.directories.for_site(site);
    last.and_then(|last| returnable_number(site, &directory, from, last)).unwrap_or(dialled)
}

/// The number as this extension would dial it; `None` if it must not be dialled automatically.
fn returnable_number(site: &Site, directory: &Directory, from: &Caller, text: String) -> Option<String> {
    let number = Subscriber::without_context(text);
    let to = directory.resolve(site, &number);
    match route(site, |_| true, from, &to) {
        Destination::Extension(_)
        | Destination::Queue { .. }
        | Destination::Trunk { .. }
        | Destination::Group(_)
        | Destination::Script(_)
        | Destination::Closed(_) => Some(to),
        Destination::Emergency { .. }
        | Destination::Code(..)
        | Destination::Parking(_)
        | Destination::Room(_)
        | Destination::Refused(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::call::Cause;
    use strowger_model::site::row::SiteRow;
    use strowger_model::time::TimeMs;
    use strowger_state::State;

    use super::*;

    /// A site in Germany with a carrier.
    fn site() -> Site {
        let text = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
            domain = \"t.example\"\ncountry = \"49\"\n[[extension]]\nrange = \"1001-1002\"\n\
            [[trunk]]\nname = \"out\"\ndestinations = [\"sip:192.0.2.50:5060\"]\nauth = \"ip\"\n\
            sources = [\"192.0.2.50/32\"]\n[[route]]\nprefix = \"0\"\ntrunk = \"out\"\n";
        let site = strowger_site::read("site.toml", text, &BTreeMap::new());
        site.expect("a valid site").site
    }

    #[test]
    fn call_return_rejects_codes_and_emergency_numbers() {
        let site = site();
        let (directory, from) = (Directory::from_site(&site), Caller::from_extension("1001".into()));
        let called = |text: &str| returnable_number(&site, &directory, &from, text.to_owned());
        assert_eq!(called("+4930123456").as_deref(), Some("030123456"));
        assert_eq!(called("1002").as_deref(), Some("1002"));
        for forbidden in ["*710900123456", "*12", "112", "0112", "anonymous", ""] {
            assert_eq!(called(forbidden), None, "{forbidden}");
        }
    }

    #[test]
    fn call_return_respects_call_barring() {
        let site = Arc::new(site());
        let mut state = State::default();
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::clone(&site),
            text: String::new(),
        }));
        let (directory, from) = (Directory::from_site(&site), Caller::from_extension("1001".into()));
        for (last, refused) in [
            ("+4930123456", None),
            ("+442071234567", Some(Cause::NUMBER_BARRED)),
            ("+499001234567", Some(Cause::NUMBER_BARRED)),
        ] {
            let to = returnable_number(&site, &directory, &from, last.to_owned()).expect(last);
            let found = state.predict_rejection(&site.tenant, &from, &to);
            assert_eq!(found, refused, "{last}");
        }
    }
}
