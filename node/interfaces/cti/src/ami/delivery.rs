//! Writes batches of events to a session. Sessions with the same role and scope share the rendered text: each batch is
//! rendered once per dialplan, and filtered once per distinct set of filters.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::Manager;
use super::dialplan::Dialplan;
use super::events::{Entry, Events};
use super::filter::{Filters, Selection};
use crate::connection::Connection;
use crate::limits;
use crate::view::Batch;

/// The rendered text of a batch, filled lazily by the first session that needs it.
#[derive(Default)]
pub(crate) struct Rendered {
    plain: OnceLock<Arc<Events>>,
    freepbx: OnceLock<Arc<Events>>,
    filtered: Mutex<BTreeMap<(Dialplan, Selection), Arc<Events>>>,
}

pub(super) struct Delivery {
    dialplan: Dialplan,
    window_start: Instant,
    /// Number of [`limits::SETUP_GAP`] delays requested in the current one-second window.
    gaps: usize,
}

impl Manager {
    pub(super) async fn send_events(&mut self, batch: &Batch, connection: &mut Connection) -> io::Result<()> {
        let events = render(batch, self.delivery.dialplan, &self.filters);
        let (text, mut sent) = (events.text(), 0);
        for &(entry, offset) in events.entries() {
            match entry {
                Entry::SetupGap if offset > sent && self.delivery.take_gap(batch.sessions) => {
                    connection.write(&text.as_bytes()[sent..offset]).await?;
                    sent = offset;
                    sleep(limits::SETUP_GAP).await;
                }
                Entry::Originated(index, id) => {
                    let mut results = String::new();
                    let update = batch.updates.get(index);
                    for call in update.into_iter().flat_map(|update| &update.originated).filter(|call| call.id == id) {
                        self.finish_originate(call, &mut results);
                    }
                    if !results.is_empty() {
                        results.insert_str(0, &text[sent..offset]);
                        connection.write(results.as_bytes()).await?;
                        sent = offset;
                    }
                }
                Entry::SetupGap | Entry::Event(_) => {}
            }
        }
        connection.write(&text.as_bytes()[sent..]).await
    }
}

impl Delivery {
    pub(super) fn for_user(name: Option<&str>) -> Self {
        Self { dialplan: name.map(Dialplan::for_user).unwrap_or_default(), window_start: Instant::now(), gaps: 0 }
    }

    fn take_gap(&mut self, sessions: usize) -> bool {
        if self.window_start.elapsed() >= Duration::from_secs(1) {
            (self.window_start, self.gaps) = (Instant::now(), 0);
        }
        self.gaps += 1;
        let share = limits::SETUP_GAPS_PER_NODE / sessions.max(1);
        self.gaps <= share.clamp(1, limits::SETUP_GAPS_PER_SESSION)
    }
}

fn render(batch: &Batch, dialplan: Dialplan, filters: &Filters) -> Arc<Events> {
    let all = match dialplan {
        Dialplan::Plain => &batch.ami.plain,
        Dialplan::FreePbx => &batch.ami.freepbx,
    };
    let all = all.get_or_init(|| Arc::new(Events::from_updates(&batch.updates, dialplan)));
    if filters.passes_all() {
        return Arc::clone(all);
    }
    let key = (dialplan, filters.selection());
    if let Some(shared) = batch.ami.filtered.lock().get(&key) {
        return Arc::clone(shared);
    }
    let events = Arc::new(all.filtered(filters));
    let mut shared = batch.ami.filtered.lock();
    if shared.len() < limits::SHARED_SELECTIONS {
        shared.insert(key, Arc::clone(&events));
    }
    events
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::Extension;

    use super::*;
    use crate::view::{Presence, Update};

    #[test]
    fn sessions_with_equal_filters_share_their_text() {
        let update = Update {
            extensions: ["1001", "1002"].map(|number| (Extension::from(number), Presence::Idle)).to_vec(),
            ..Update::default()
        };
        let batch = Batch { updates: vec![update], ..Batch::default() };
        let select = |pattern: &str| {
            let mut filters = Filters::default();
            filters.add(pattern).expect("valid");
            render(&batch, Dialplan::Plain, &filters)
        };
        assert!(Arc::ptr_eq(&select("1001"), &select("1001")));
        for (pattern, expected) in [("1001", [true, false]), ("!1001", [false, true])] {
            let events = select(pattern);
            assert_eq!(["1001", "1002"].map(|number| events.text().contains(number)), expected);
        }
    }

    #[test]
    fn setup_gap_budget_is_divided_among_sessions() {
        for (sessions, expected) in [(1, 10), (20, 2), (200, 1)] {
            let mut delivery = Delivery::for_user(None);
            let gaps = (0..100).take_while(|_| delivery.take_gap(sessions));
            assert_eq!(gaps.count(), expected);
        }
    }
}
