//! Campaigns that share agents divide the calls between them according to their weights.

use strowger_kit::dialer::Simulation;
use strowger_model::call::Cause;
use strowger_model::command::{LeadBatch, NewLead, Reply, TaskChange, TaskReply};
use strowger_model::site::{CampaignSpec, DiallingMode};

use crate::harness::World;
use crate::outbound::tasks::{answer_agent_leg, change, customer_leg, new_task, world_with};

/// The campaigns `check`, with weight 1, and `other`, with weight 2.
fn two_campaigns(mode: DiallingMode) -> World {
    let mut world = world_with(|site, spec| {
        spec.dialling_mode = mode;
        site.records.campaigns.insert("other".into(), CampaignSpec { position: 1, weight: Some(2), ..spec.clone() });
    });
    for (campaign, block) in [("check", 1), ("other", 2)] {
        let leads = (0..12).map(|n| new_task(&format!("+86106234{block}{n:03}")).into());
        change(&mut world, TaskChange::Import(LeadBatch::new(campaign.into(), "all", leads.collect())));
    }
    world
}

/// Dials `calls` tasks, and returns the first letter of each call's campaign name, in order.
fn dial(world: &mut World, calls: usize, is_auto_dialled: bool) -> String {
    let initial = |_| {
        let reply = change(world, TaskChange::Next { agent: "amy".into(), campaign: None, is_auto_dialled });
        let Reply::Task(TaskReply::Started { call, .. }) = reply else { panic!("{reply:?}") };
        answer_agent_leg(world, call, "1001");
        world.end_leg(call, customer_leg(world, call), Cause::BUSY);
        world.cdr(call).task?.campaign.as_str().chars().next()
    };
    (0..calls).filter_map(initial).collect()
}

#[test]
fn paused_campaign_does_not_catch_up() {
    for (mode, is_auto_dialled) in [(DiallingMode::Preview, false), (DiallingMode::Progressive, true)] {
        let mut world = two_campaigns(mode);
        for (on, calls) in [(false, 4), (true, 0), (false, 4)] {
            change(&mut world, TaskChange::Pause { campaign: "other".into(), on });
            let order = dial(&mut world, 6, is_auto_dialled);
            assert_eq!(order.matches('o').count(), calls, "{mode:?}: {order}");
        }
    }
}

#[test]
fn priority_leads_go_first_without_counting_against_campaign_weight() {
    let mut world = two_campaigns(DiallingMode::Progressive);
    let leads = (0..3).map(|n| {
        let mut new = NewLead::from(new_task(&format!("+86106234900{n}")));
        new.lead.is_priority = true;
        new
    });
    change(&mut world, TaskChange::Import(LeadBatch::new("check".into(), "web", leads.collect())));
    assert_eq!(dial(&mut world, 6, true), "cccoco");
}

fn check_shares(agents: u32, limit: u32, minutes: u64) {
    for (mode, weight) in [(DiallingMode::Predictive, 3), (DiallingMode::Progressive, 1)] {
        let mut simulation = Simulation::with_second_campaign(agents, limit, 1, Some((mode, weight)));
        simulation.run(minutes);
        let (dials, occupancy, peak) = (simulation.dials(), simulation.occupancy_percent(), simulation.peak_percent());
        println!("with {mode:?}: dials {dials:?}, occupancy {occupancy:.1} %, peak abandon rate {peak:.2} %");
        assert!(dials[1].abs_diff(weight * dials[0]) <= 8, "{dials:?}");
        assert!(occupancy > 60.0 && peak <= f64::from(limit));
    }
}

#[test]
fn predictive_campaign_shares_its_agents() {
    check_shares(8, 20, 20);
}

#[test]
#[ignore = "make test-long PART=core"]
fn shares_and_the_abandon_limit_hold_for_a_shift() {
    check_shares(20, 3, 8 * 60);
}
