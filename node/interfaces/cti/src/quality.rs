//! Polls the live audio quality statistics, which nodes exchange outside the Raft log, and publishes each new RTCP
//! report once.

use std::collections::HashMap;

use strowger_model::call::quality::{LiveQuality, RtcpReport};
use strowger_model::ids::LegId;

use crate::{Cti, limits};

#[derive(Clone, Copy)]
pub(crate) struct Reports {
    pub(crate) sent: Option<RtcpReport>,
    pub(crate) received: Option<RtcpReport>,
}

pub(crate) async fn run(cti: &Cti) {
    let mut previous: HashMap<LegId, LiveQuality> = HashMap::new();
    loop {
        tokio::time::sleep(limits::RTCP_POLL).await;
        if cti.hub.has_calls() {
            let current = cti.context.facade.live_quality();
            cti.hub.publish_reports(|leg| new_reports(previous.get(&leg), current.get(&leg)?));
            previous = current;
        }
    }
}

fn new_reports(previous: Option<&LiveQuality>, current: &LiveQuality) -> Option<Reports> {
    let previous = previous.copied().unwrap_or_default();
    let sent = current.rtcp_sent.filter(|report| Some(*report) != previous.rtcp_sent);
    let received = current.rtcp_received.filter(|report| Some(*report) != previous.rtcp_received);
    (sent.is_some() || received.is_some()).then_some(Reports { sent, received })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_report_is_published_once() {
        let first = LiveQuality { rtcp_sent: Some(RtcpReport::default()), ..LiveQuality::default() };
        assert!(new_reports(None, &first).is_some());
        assert!(new_reports(Some(&first), &first).is_none());
        let second = LiveQuality { rtcp_received: first.rtcp_sent, ..first };
        let reports = new_reports(Some(&first), &second).expect("a new report");
        assert_eq!((reports.sent, reports.received), (None, second.rtcp_received));
    }
}
