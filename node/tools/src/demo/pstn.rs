//! The simulated PSTN: customers who call the company and receive its calls. To the PBX, they are all at the far end of
//! one trunk.
//!
//! All calls share one IP address. Each call has its own `Line`, and only a few run concurrently.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use strowger_model::ids::TrunkName;
use strowger_sip::endpoint::IncomingInvite;
use strowger_sip::phone::Phone;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::company::{ANNA, Company};
use super::output;
use super::sip_phone::{self, Line, LineSpec, reject_busy};
use super::site::DemoSite;
use super::traffic::{PATIENCE, RING_TIME, pick_random, random_duration};

/// The trunk of the sample site, and the address of its far end.
const TRUNK: &str = "town";
pub(super) const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 121));
/// Concurrent inbound callers.
const CALLERS: u16 = 5;
/// Maximum concurrent outbound calls answered. Further calls get a busy response.
const CALLEES_MAX: usize = 8;
/// Delay before the first call, and between the callers' first calls. It gives the agents time to sign in.
const START_DELAY: Duration = Duration::from_secs(3);
/// One in this many outbound calls gets a busy response.
const BUSY_ONE_IN: u32 = 6;
/// Range in milliseconds of the pause between two calls.
const PAUSE: Range<u64> = 10_000..50_000;

const VOICEMAIL: &str = "4099";
/// A caller who abandons a call and is busy from then on, so that their callback stays pending.
pub(super) const BUSY_CALLER: &str = "+493023125252";
/// A caller who abandons a call before `BUSY_CALLER` does, and whose data is then erased.
pub(super) const ERASED_CALLER: &str = "+493023125253";
/// The DID of the sample's fax line.
const FAX_DID: &str = "+493023125009";
/// An external number that forwards to `FAX_DID`, because the fax line cannot dial its own DID directly.
pub(super) const FAX_LOOPBACK: &str = "+493023125254";

#[derive(Debug)]
pub(super) struct SimulatedPstn {
    numbers: Vec<String>,
    /// The customer who calls first and always answers.
    first_caller: Option<String>,
    /// The company's queue numbers.
    queues: Vec<String>,
    domain: String,
    servers: Vec<SocketAddr>,
}

impl SimulatedPstn {
    /// Returns `None` if the site has no trunk for the simulated PSTN, or no service address.
    pub(super) fn for_site(site: &DemoSite, company: &Company, servers: &[SocketAddr]) -> Option<Self> {
        let trunk = site.parsed.site.trunks.get(&TrunkName::from(TRUNK))?;
        let mut sources = trunk.sources.iter();
        let is_allowed = sources.any(|network| network.contains(&ADDRESS));
        (is_allowed && !servers.is_empty()).then(|| Self {
            numbers: company.numbers(),
            first_caller: company.number_of(ANNA),
            queues: site.queue_numbers(),
            domain: site.parsed.site.domain.clone(),
            servers: servers.to_vec(),
        })
    }

    pub(super) async fn run(self) {
        let opened = sip_phone::open_phone(&self.spec(String::new()), 0);
        let (phone, mut invites) = match opened {
            Ok(opened) => opened,
            Err(error) => {
                return output::print_note(&format!("cannot simulate customer calls: {error}"));
            }
        };
        let pstn = Arc::new(self);
        let mut calls = JoinSet::new();
        for index in 0..CALLERS {
            calls.spawn(Arc::clone(&pstn).run_caller(phone.clone(), index));
        }
        calls.spawn(Arc::clone(&pstn).leave_voicemail_and_abandon(phone.clone()));
        let max_calls = usize::from(CALLERS) + CALLEES_MAX;
        loop {
            tokio::select! {
                invite = invites.recv() => match invite {
                    None => return,
                    Some(invite) if calls.len() >= max_calls => reject_busy(invite),
                    Some(invite) => {
                        calls.spawn(Arc::clone(&pstn).answer_call(phone.clone(), invite));
                    }
                },
                Some(_) = calls.join_next() => {}
            }
        }
    }

    /// Calls the company repeatedly, as a random customer each time.
    async fn run_caller(self: Arc<Self>, phone: Phone, index: u16) {
        sleep(START_DELAY * u32::from(index + 1)).await;
        let mut first = self.first_caller.clone().filter(|_| index == 0);
        loop {
            let number = first.take().or_else(|| pick_random(&self.numbers).cloned());
            if let Some((number, queue)) = number.zip(pick_random(&self.queues))
                && let Ok(mut line) = Line::from_phone(&phone, self.spec(number)).await
            {
                line.dial(queue, random_duration(PATIENCE)).await;
            }
            sleep(random_duration(PAUSE)).await;
        }
    }

    /// Seeds the supervisor's voicemail and abandoned-caller lists.
    async fn leave_voicemail_and_abandon(self: Arc<Self>, phone: Phone) {
        sleep(START_DELAY).await;
        let queue = self.queues.first().map_or("", String::as_str);
        for (from, to, ms) in [
            ("+493023125250", VOICEMAIL, 20_000),
            ("+493023125251", queue, 500),
            (ERASED_CALLER, queue, 500),
            (BUSY_CALLER, queue, 500),
        ] {
            if !to.is_empty()
                && let Ok(mut line) = Line::from_phone(&phone, self.spec(from.to_owned())).await
            {
                line.dial(to, Duration::from_millis(ms)).await;
            }
        }
    }

    async fn answer_call(self: Arc<Self>, phone: Phone, invite: IncomingInvite) {
        let number = invite.request().uri.user_text();
        if number.as_deref() == Some(BUSY_CALLER) {
            return reject_busy(invite);
        }
        if number.as_deref() == Some(FAX_LOOPBACK)
            && let Some(server) = self.spec(String::new()).servers.pop()
        {
            return sip_phone::hairpin(&phone.for_user(FAX_LOOPBACK, server), invite, FAX_DID).await;
        }
        let number = number.filter(|number| self.numbers.contains(number));
        let Some(number) = number else {
            // Unknown numbers get a 404, including emergency numbers, which the demo cannot serve.
            let unknown = invite.response(404);
            invite.reject(&unknown);
            return;
        };
        if self.first_caller.as_ref() != Some(&number) && rand::random_range(0..BUSY_ONE_IN) == 0 {
            return reject_busy(invite);
        }
        // If no line can be opened, dropping the INVITE rejects the call.
        if let Ok(mut line) = Line::from_phone(&phone, self.spec(number)).await {
            line.answer(invite, random_duration(RING_TIME), random_duration(PATIENCE)).await;
        }
    }

    /// The line settings for a customer, with a random preferred server.
    fn spec(&self, number: String) -> LineSpec {
        let mut servers = self.servers.clone();
        let preferred = rand::random_range(0..servers.len().max(1));
        servers.rotate_left(preferred);
        LineSpec {
            ip: ADDRESS,
            hz: rand::random_range(200..600),
            extension: number,
            password: String::new(),
            domain: self.domain.clone(),
            servers,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simulated_pstn_requires_the_sample_trunk() {
        let (company, servers) = (Company::generate(), [SocketAddr::from(([127, 0, 0, 1], 5_060))]);
        let sample = DemoSite::sample().expect("valid");
        let pstn = SimulatedPstn::for_site(&sample, &company, &servers).expect("the trunk exists");
        assert_eq!((pstn.queues.len(), pstn.numbers.len()), (1, 120));
        assert!(pstn.numbers.contains(pstn.first_caller.as_ref().expect("Anna")));
        let spec = pstn.spec("+493023125100".to_owned());
        assert_eq!(spec.servers, servers);

        let mut other = DemoSite::sample().expect("valid");
        other.parsed.site.trunks.clear();
        assert!(SimulatedPstn::for_site(&other, &company, &servers).is_none());
    }
}
