//! Direct dial and dial-by-name in live calls: isolation, failover and site changes.

use strowger_model::ids::{CallId, Extension, MenuName};
use strowger_model::ivr::announcement::{Announcement, DtmfDigit};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::ivr::tts_template::SpokenPart;
use strowger_model::site::{ClientSpec, DirectoryStep, ExtensionSpec, FlowSpec, FlowStep, IvrTarget, NamePart, Site};

use crate::harness::World;
use crate::ivr::menu::{answer_prompt, destination, enter_digits, flow, menu_site, number, world};

fn extension_spec<'s>(site: &'s mut Site, number: &str) -> &'s mut ExtensionSpec {
    site.extensions.entry(Extension::from(number)).or_default()
}

/// Direct dial at 5000, and dial-by-name at 5002.
pub fn attendant_site() -> Site {
    let mut site = menu_site();
    site.menus.entry(MenuName::from("main")).or_default().attendant.direct_dial = true;
    extension_spec(&mut site, "1001").name = Some("Ann Smith".into());
    extension_spec(&mut site, "1002").name = Some("Bob Smith".into());
    let step = FlowStep::Directory(DirectoryStep {
        part: NamePart::Last,
        wait_ms: 5_000,
        tries: 3,
        otherwise: IvrTarget::HangUp,
    });
    site.flows.insert("names".into(), FlowSpec::new(vec![step]));
    site.numbers.insert("5002".into(), number(flow("names")));
    site
}

/// The system announcement that starts the caller's current IVR prompt.
pub fn notice(world: &World, call: CallId) -> Option<Announcement> {
    let row = world.row(call);
    let SpokenPart::Announcement(_, notice) = row.ivr()?.text.as_ref()?.parts.first()? else {
        return None;
    };
    Some(*notice)
}

#[test]
fn options_and_extensions_share_a_first_digit() {
    for (digits, expected) in [("1", "queue support"), ("1001", "extension 1001")] {
        let mut world = world(attendant_site());
        let call = world.call("+4930555", "5000");
        enter_digits(&mut world, call, digits);
        assert_eq!(destination(&world, call), expected);
        world.caller_hangs_up(call);
        assert_eq!(world.cdr(call).menus[0].inputs, [digits]);
    }
}

#[test]
fn direct_dial_reaches_only_permitted_extensions() {
    let mut site = attendant_site();
    site.parking.insert("701".into(), Default::default());
    site.pages.insert("800".into(), Default::default());
    site.rooms.insert("900".into(), Default::default());
    let client = ClientSpec { numbers: ["5003".to_owned()].into(), ..ClientSpec::default() };
    site.clients.insert("north".into(), client);
    site.numbers.insert("5003".into(), site.numbers["5000"].clone());
    extension_spec(&mut site, "1002").client = Some("north".into());
    extension_spec(&mut site, "1090").no_direct_dial = true;
    let mut world = world(site);
    for digits in ["0301234", "112", "701", "800", "900", "4009", "*97", "*8", "*1001", "1002", "1090"] {
        for from in ["+4930555", "1001"] {
            let call = world.call(from, "5000");
            answer_prompt(&mut world, call, 1, IvrInput::Digits(digits.into()));
            assert_eq!(notice(&world, call), Some(Announcement::InvalidExtension), "{digits}");
            assert_eq!(world.row(call).legs.len(), 1);
            world.caller_hangs_up(call);
        }
    }
    let call = world.call("+4930555", "5003");
    enter_digits(&mut world, call, "1002");
    assert_eq!(destination(&world, call), "extension 1002");
}

#[test]
fn direct_dial_resumes_or_restarts_after_failover() {
    let mut site = attendant_site();
    extension_spec(&mut site, "1010");
    let mut world = world(site);
    let call = world.call("+4930555", "5000");
    let expected_input = world.state(|state| state.expected_input(&state.calls[&call])).expect("a menu");
    let extension = |number: &str| IvrInput::Digits(number.into());
    let option = |digit| IvrInput::Digit(DtmfDigit::parse(digit).expect("a digit"));
    for (collected, digits, expected) in [
        ("10", "02", extension("1002")),
        ("10", "1002", extension("1002")),
        ("10", "10", extension("1010")),
        ("100", "2#", extension("1002")),
        ("10", "2", option('2')),
        ("1", "", option('1')),
    ] {
        let mut collector = DigitCollector::default();
        collector.resume(collected);
        let answer = digits
            .chars()
            .filter_map(DtmfDigit::parse)
            .find_map(|digit| collector.push_digit(digit, Some(&expected_input)));
        let answer = answer.or_else(|| collector.on_timeout(&expected_input));
        assert_eq!(answer, Some(CollectedInput::Answer(expected)), "{collected} {digits}");
    }
}

#[test]
fn dial_by_name_keeps_its_match_across_a_failover() {
    let mut world = world(attendant_site());
    let call = world.call("+4930555", "5002");
    enter_digits(&mut world, call, "999");
    assert_eq!(notice(&world, call), Some(Announcement::DirectoryNoMatch));
    enter_digits(&mut world, call, "764");
    enter_digits(&mut world, call, "*");
    world.node_down(world.row(call).owner.0, 1);
    world.reconcile();
    enter_digits(&mut world, call, "1");
    assert_eq!(destination(&world, call), "extension 1002");
}

#[test]
fn dial_by_name_does_not_connect_a_reassigned_extension() {
    let mut world = world(attendant_site());
    let call = world.call("+4930555", "5002");
    enter_digits(&mut world, call, "764");
    let mut site = attendant_site();
    extension_spec(&mut site, "1001").name = Some("Cy Jones".into());
    world.apply_site(site, 1);
    enter_digits(&mut world, call, "1");
    enter_digits(&mut world, call, "1");
    assert_eq!(destination(&world, call), "extension 1002");
}
