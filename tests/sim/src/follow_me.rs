//! Users switch Follow Me on and off. Their mobiles accept, decline, or answer as voicemail does.

use strowger_model::command::{Action, Command};
use strowger_model::pbx::follow_me::FollowMeChange;

use crate::operators::act;
use crate::phones::Habit;
use crate::world::{Event, World};

const MOBILES: [&str; 2] = ["881", "882"];

/// Random settings for the extension that external callers reach.
pub fn change(world: &mut World) -> Option<Command> {
    let change = FollowMeChange {
        enabled: Some(world.chance.within(0, 3) > 0),
        numbers: Some(MOBILES.iter().map(|number| format!("0{number}")).collect()),
        delay_ms: Some(world.chance.within(0, 1) * 3_000),
        ..FollowMeChange::default()
    };
    act(Action::FollowMe { extension: "1001".into(), change })
}

impl World {
    /// A mobile that has answered may send a confirmation digit.
    pub fn may_confirm(&mut self, far: u64) {
        let number = self.fars.get(&far).and_then(|far| far.phone.strip_prefix("pstn"));
        if number.is_some_and(|number| MOBILES.contains(&number))
            && let Some(digit) = self.chance.pick(&['1', '1', '2', '#']).copied()
        {
            let delay = self.chance.within(20, 5_000);
            self.after(delay, Event::Habit(far, Habit::Key(digit)));
        }
    }
}
