//! Simulates users who switch Follow Me on and off. Their mobiles accept the call, decline it, or answer without
//! confirming, as a mobile's voicemail would.

use strowger_model::command::{Action, Command};
use strowger_model::pbx::follow_me::FollowMeChange;

use crate::operators::act;
use crate::phones::PhoneAction;
use crate::world::{Event, World};

const MOBILES: [&str; 2] = ["881", "882"];

/// Random settings for the extension that external callers reach.
pub fn change(world: &mut World) -> Option<Command> {
    let change = FollowMeChange {
        enabled: Some(world.rng.range(0, 3) > 0),
        numbers: Some(MOBILES.iter().map(|number| format!("0{number}")).collect()),
        delay_ms: Some(world.rng.range(0, 1) * 3_000),
        ..FollowMeChange::default()
    };
    act(Action::FollowMe { extension: "1001".into(), change })
}

impl World {
    /// A mobile that has answered may send a confirmation digit.
    pub fn maybe_confirm(&mut self, far: u64) {
        let number = self.far_ends.get(&far).and_then(|far| far.phone.strip_prefix("pstn:"));
        if number.is_some_and(|number| MOBILES.contains(&number))
            && let Some(digit) = self.rng.pick(&['1', '1', '2', '#']).copied()
        {
            let delay = self.rng.range(20, 5_000);
            self.schedule(delay, Event::PhoneAction(far, PhoneAction::Dtmf(digit)));
        }
    }
}
