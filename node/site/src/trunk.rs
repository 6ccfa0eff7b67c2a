//! Trunks and routes of a site file.

use strowger_core::codec::Codec;
use strowger_core::ids::TrunkName;
use strowger_core::pbx::dial_plan::emergency_service;
use strowger_core::site::{CallerId, Choice, RouteSpec, Target, TrunkSpec};
use strowger_dialplan::directory::way_out;
use strowger_dialplan::numbering;
use strowger_platform::fault::{Fault, code};
use strowger_platform::toml_reader::At;

use super::keys::{RouteKey, TrunkKey, fill, one_of};
use super::read::{Part, Reading, duplicate, named, referred, wrong};
use super::{carrier, secure, slips, sources, tables, words};
use crate::limits;

pub(super) const TRUNK: &[TrunkKey] = &[
    TrunkKey::apart("name", "\"carrier\"", "its name").needed(),
    TrunkKey::texts(
        "destinations",
        "[\"sip:192.0.2.50:5060\"]",
        "where calls are sent, tried in order: host names or addresses; neighbours that end in \
         ` weight=N` have one turn, drawn by weight. Unless written, the registrar",
        |_, trunk, texts| {
            trunk.destinations = choices(&texts, |text| {
                carrier::check_host(text)?;
                Ok(text.value.clone())
            })?;
            Ok(())
        },
    )
    .shown(|trunk| words::list(trunk.destinations.iter().map(words::choice))),
    TrunkKey::texts(
        "sources",
        "[\"192.0.2.48/29\"]",
        "addresses and networks from which calls are accepted. Phones must not be among them",
        |_, trunk, texts| {
            let sources = texts.iter().map(sources::network);
            trunk.sources = sources.collect::<Result<_, _>>()?;
            Ok(())
        },
    )
    .shown(|trunk| words::list(&trunk.sources)),
    TrunkKey::number(
        "channels",
        "30",
        1..=100_000,
        "calls at a time over the whole cluster, both directions together",
        |trunk| &mut trunk.channels,
    ),
    TrunkKey::number(
        "cps",
        "20",
        0..=limits::TRUNK_CPS_MAX,
        "calls that may begin within any second, both directions; 0 = no limit",
        |trunk| &mut trunk.cps,
    ),
    TrunkKey::seconds(
        "failover_s",
        "3",
        1..=4,
        "a destination that says nothing for so long is left for the next",
        |trunk| &mut trunk.failover_ms,
    ),
    TrunkKey::text(
        "caller_id",
        "\"+4930123450\"",
        "the number that the far end is shown: one such as `+4930123450`, always this one, also written \
         `fixed:+4930123450`; it is sent in the form that `dial_as` says; \
         `prepend:DIGITS`, the caller's own with these digits before it; `strip:N`, without its first N digits, \
         also as `strip:N prepend:DIGITS`; `pass`, as it is: of phones of the house the extension. See also \
         [caller numbers](trunks.md#the-number-that-people-see)",
        |_, trunk, text| {
            trunk.caller_id = caller_id(&text)?;
            Ok(())
        },
    )
    .shown(|trunk| caller_id_words(&trunk.caller_id)),
    TrunkKey::flag(
        "may_dial_out",
        "true",
        "whether callers over it may take the routes and reach emergency services, at your cost",
        |trunk| &mut trunk.may_dial_out,
    ),
    sources::ANYBODY,
    TrunkKey::number(
        "qualify_s",
        "30",
        0..=3_600,
        "how often each destination is asked whether it lives, in seconds; 0 = never",
        |trunk| &mut trunk.qualify_s,
    ),
    TrunkKey::texts(
        "codecs",
        "[\"alaw\", \"ulaw\"]",
        "forms of the sound that are offered there and accepted from there, the preferred one \
         first: `alaw` and `ulaw` (G.711), `g722`, `opus`",
        |_, trunk, texts| {
            for text in &texts {
                let all = &[Codec::Pcma, Codec::Pcmu, Codec::G722, Codec::Opus];
                let codec = one_of(text, "a codec", all, words::codec)?;
                if trunk.codecs.contains(&codec) {
                    return Err(duplicate("codec", text));
                }
                trunk.codecs.push(codec);
            }
            Ok(())
        },
    )
    .shown(|trunk| match trunk.codecs.len() {
        0 => "all but opus".to_owned(),
        _ => words::list(trunk.codecs.iter().map(|codec| words::codec(*codec))),
    }),
    TrunkKey::word(
        "keys",
        "\"events\"",
        "how pressed keys travel there and back: `events`, beside the sound (RFC 4733); `info`, as \
         SIP messages; `sound`, as tones",
        |trunk| &mut trunk.keys,
    ),
];

pub(super) const ROUTE: &[RouteKey] = &[
    RouteKey::text(
        "prefix",
        "\"9\"",
        "numbers that begin so take this way; the longest prefix wins",
        |_, route, text| {
            let digits = |byte: u8| byte.is_ascii_digit() || byte == b'+';
            let fits = (1..=limits::NAME_LETTERS_MAX).contains(&text.value.len());
            if !fits || !text.value.bytes().all(digits) {
                return Err(wrong(&text, "a prefix", "use digits"));
            }
            route.prefix = text.value;
            Ok(())
        },
    )
    .needed(),
    RouteKey::number(
        "strip",
        "1",
        0..=32,
        "digits removed from the beginning before dialling",
        |route| &mut route.strip,
    ),
    RouteKey::text(
        "trunk",
        "\"carrier\"",
        "the trunk taken",
        |reading, route, text| reading.trunks_of(route, &[text]),
    ),
    RouteKey::texts(
        "trunks",
        "[\"carrier\"]",
        "several, tried in order; neighbours that end in ` weight=N` have one turn, drawn by weight",
        |reading, route, texts| reading.trunks_of(route, &texts),
    )
    .instead_of("trunk")
    .shown(|route| words::list(route.trunks.iter().map(words::choice))),
];

impl Reading<'_> {
    /// Reads `[[trunk]]`.
    pub(super) fn trunk(&mut self, mut part: Part<'_, '_>) -> Result<(), Fault> {
        let mut spec = TrunkSpec::default();
        fill(tables::TRUNK, self, &mut part, &mut spec)?;
        let name = named(&mut part, "name")?;
        self.account(&mut part, &name, &mut spec)?;
        secure::check_trunk(&part, &spec)?;
        sources::check(&mut part, &spec)?;
        let trunks = &mut self.read.site.trunks;
        let known = trunks.insert(TrunkName::from(name.value.as_str()), spec);
        known.map_or(Ok(()), |_| Err(duplicate("trunk", &name)))
    }

    /// Reads `[[route]]`.
    pub(super) fn route(&mut self, mut part: Part<'_, '_>) -> Result<(), Fault> {
        let mut spec = RouteSpec::default();
        fill(&[ROUTE], self, &mut part, &mut spec)?;
        if spec.trunks.is_empty() {
            let next = "write trunk = \"NAME\" or trunks = [\"NAME\", \"NAME\"]";
            let fault = Fault::new(code::SITE_VALUE, "a route without a trunk", next);
            return Err(fault.at(part.written("trunks").unwrap_or_else(|| part.place())));
        }
        let prefix = part.required("prefix")?;
        let routes = &mut self.read.site.routes;
        if routes.iter().any(|route| route.prefix == spec.prefix) {
            return Err(duplicate("route", &prefix));
        }
        routes.push(spec);
        Ok(())
    }

    /// The target `outside:NUMBER`, with the number as a route takes it.
    pub(super) fn outside(&self, text: &At<String>, wanted: &str) -> Result<Target, Fault> {
        let Some(number) = text.value.strip_prefix("outside:") else {
            return Err(wrong(text, wanted, &self.targets_like(&text.value)));
        };
        slips::refuse(&At {
            value: number.to_owned(),
            place: text.place.clone(),
        })?;
        let site = &self.read.site;
        if emergency_service(site, number).is_some() {
            let what = format!("{number} is an emergency number, and no target");
            let next = "leave it out: extensions reach it without that";
            return Err(Fault::new(code::SITE_VALUE, what, next).at(text.place.clone()));
        }
        way_out(site, number).map(Target::Outside).ok_or_else(|| {
            let what = format!("unknown route `{number}`");
            let next = "add a [[route]] with a prefix that this number begins with";
            Fault::new(code::SITE_REFERENCE, what, next).at(text.place.clone())
        })
    }

    fn trunks_of(&self, route: &mut RouteSpec, texts: &[At<String>]) -> Result<(), Fault> {
        let known = self.read.site.trunks.keys().map(TrunkName::as_str);
        route.trunks = choices(texts, |text| {
            referred("trunk", &text.value, &text.place, known.clone())?;
            let name = TrunkName::from(text.value.as_str());
            let spec = self.read.site.trunks.get(&name);
            if spec.is_some_and(|spec| spec.destinations.is_empty()) {
                let what =
                    format!("no call can go out over trunk {name}: it has no `destinations`");
                let next =
                    "add destinations = [\"sip:HOST\"] to this trunk, or leave it out of the route";
                return Err(Fault::new(code::SITE_VALUE, what, next).at(text.place.clone()));
            }
            Ok(name)
        })?;
        Ok(())
    }
}

/// Reads a list whose entries may end in ` weight=N`.
///
/// # Errors
/// A bad weight, an entry that `read` refuses, or one that is there twice, each with its
/// line.
fn choices<T: PartialEq>(
    texts: &[At<String>],
    read: impl Fn(&At<String>) -> Result<T, Fault>,
) -> Result<Vec<Choice<T>>, Fault> {
    let mut choices: Vec<Choice<T>> = Vec::with_capacity(texts.len());
    for text in texts {
        if choices.len() == limits::CHOICES_MAX {
            let next = format!("list at most {}", limits::CHOICES_MAX);
            let fault = Fault::new(code::SITE_VALUE, "too many entries", next);
            return Err(fault.at(text.place.clone()));
        }
        let (value, weight) = match text.value.split_once(' ') {
            None => (text.value.as_str(), 0),
            Some((value, rest)) => {
                let weight = rest
                    .trim()
                    .strip_prefix("weight=")
                    .and_then(|digits| digits.parse::<u32>().ok())
                    .filter(|weight| (1..=limits::WEIGHT_MAX).contains(weight));
                let Some(weight) = weight else {
                    let next = "write \"ENTRY weight=N\" with N from 1 to 1000";
                    return Err(wrong(text, "an entry with a weight", next));
                };
                (value, weight)
            }
        };
        let text = At {
            value: value.to_owned(),
            place: text.place.clone(),
        };
        let what = read(&text)?;
        if choices.iter().any(|choice| choice.what == what) {
            return Err(duplicate("entry", &text));
        }
        choices.push(Choice { what, weight });
    }
    Ok(choices)
}

/// Reads a number, `pass`, `fixed:NUMBER`, `strip:N`, `prepend:DIGITS` or `strip:N prepend:DIGITS`.
///
/// # Errors
/// Anything else, with its line.
fn caller_id(text: &At<String>) -> Result<CallerId, Fault> {
    let is_number = |digits: &str| {
        let letters = |one: char| one.is_ascii_digit() || "+*#".contains(one);
        !digits.is_empty()
            && digits.len() <= limits::NAME_LETTERS_MAX
            && digits.chars().all(letters)
    };
    let refused = || {
        let next = "use a number such as \"+4930123450\", \"pass\", \"strip:N\", \"prepend:DIGITS\" or \
                    \"strip:N prepend:DIGITS\"";
        wrong(text, "a rule for the caller's number", next)
    };
    if text.value == "pass" {
        return Ok(CallerId::default());
    }
    // As for an extension.
    if let Some(number) = numbering::plain(&text.value).filter(|number| is_number(number)) {
        return Ok(CallerId::Fixed(number));
    }
    if let Some(number) = text.value.strip_prefix("fixed:") {
        let number = numbering::plain(number).unwrap_or_else(|| number.to_owned());
        let fixed = is_number(&number).then_some(CallerId::Fixed(number));
        return fixed.ok_or_else(refused);
    }
    let (mut strip, mut prepend) = (0usize, String::new());
    let words: Vec<&str> = text.value.split_whitespace().collect();
    if words.is_empty() || words.len() > 2 {
        return Err(refused());
    }
    for (place, word) in words.iter().enumerate() {
        if let Some(count) = word.strip_prefix("strip:").filter(|_| place == 0) {
            let count = count.parse().ok().filter(|count| (1..=32).contains(count));
            strip = count.ok_or_else(refused)?;
        } else if let Some(digits) = word.strip_prefix("prepend:")
            && is_number(digits)
            && prepend.is_empty()
        {
            digits.clone_into(&mut prepend);
        } else {
            return Err(refused());
        }
    }
    Ok(CallerId::Own { strip, prepend })
}

fn caller_id_words(rule: &CallerId) -> String {
    match rule {
        CallerId::Fixed(number) => format!("fixed:{number}"),
        CallerId::Own { strip: 0, prepend } if prepend.is_empty() => "pass".to_owned(),
        CallerId::Own { strip: 0, prepend } => format!("prepend:{prepend}"),
        CallerId::Own { strip, prepend } if prepend.is_empty() => format!("strip:{strip}"),
        CallerId::Own { strip, prepend } => format!("strip:{strip} prepend:{prepend}"),
    }
}
