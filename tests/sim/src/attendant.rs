//! An auto attendant with direct dial and dial-by-name, whose targets may be busy, unreachable or removed.

use strowger_model::ids::{BlobId, Extension};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::site::{
    DirectoryStep, FlowSpec, FlowStep, IvrTarget, MenuSpec, NamePart, NumberSpec, Script, Site, Target,
};

use crate::site::TEMP_EXTENSION;

/// The attendant's number, available from feature level 3.
pub const NUMBER: &str = "4060";

/// Adds the attendant to a site.
pub fn extend(site: &mut Site) {
    let operator = Extension::from("1003");
    site.extensions.entry(operator.clone()).or_default().directory_name = Some("Smith".into());
    let otherwise = IvrTarget::To(Target::Extension(operator));
    let directory = FlowStep::Directory(DirectoryStep {
        part: NamePart::Both,
        wait_ms: 2_000,
        tries: 2,
        otherwise: otherwise.clone(),
    });
    site.flows.insert("names".into(), FlowSpec::new(vec![directory]));
    let mut menu = MenuSpec { tries: 2, otherwise, ..MenuSpec::default() };
    menu.prompt.audio = BlobId([1; 32]);
    menu.attendant.direct_dial = true;
    let names = IvrTarget::To(Target::Script(Script::Flow("names".into())));
    menu.keys.extend(DtmfDigit::parse('3').map(|digit| (digit, names)));
    site.menus.insert("front".into(), menu);
    let mut number = NumberSpec::new(Target::Script(Script::Menu("front".into())));
    number.public = true;
    site.numbers.insert(NUMBER.into(), number);
}

/// A caller's DTMF digits, each with its delay in ms.
pub fn input(caller: u64) -> impl Iterator<Item = (u64, char)> {
    let digits = match caller % 4 {
        0 => "1003",
        1 => TEMP_EXTENSION,
        2 => "3764#1",
        _ => "0777",
    };
    (1_000..).step_by(400).zip(digits.chars())
}
