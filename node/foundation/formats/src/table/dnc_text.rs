//! Finds do-not-call requests in free text. In a pattern, `|` separates alternatives, an empty alternative makes the word
//! optional, and `_` joins words.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::LazyLock;

use crate::table::lead_status::{Mark, dnc_phrases, fold, is_dnc_phrase, is_in};

const REQUESTS: &[&str] = &[
    "do_not|dont|never|not_to|to_not|must_not |ever call|phone|telephone|ring|dial|contact",
    "not|never |to be called|phoned|contacted",
    "not|dont|doesnt|no_longer want|wants|wish|wishes to_be_called|to_be_contacted|us_to_call|us_calling|calls|any_calls|any_more_calls",
    "stop|quit|cease |all|the calling|phoning|ringing|contacting|calls|contact",
    "no more|further |phone|sales calls|calling|contact",
    "wants|requested|requests|please no |phone|sales calls|contact",
    "nicht|nie|niemals |mehr|wieder anrufen|kontaktieren|angerufen_werden|kontaktiert_werden",
    "rufen sie |mich|uns nicht|nie |mehr|wieder an",
    "keine |weiteren anrufe|werbeanrufe",
    "no |me|le|lo|la|nos llamar|llamarle|llamen|llames|contactar|volver_a_llamar|vuelva_a_llamar|vuelvan_a_llamar",
    "no me|nos llame",
    "no más|mas|quiere|desea |recibir|más|mas llamadas",
    "deje|dejen|dejar de llamar|llamarme",
    "ne pas|plus appeler",
];

const REMOVALS: &[&str] = &[
    "remove|removed|delete|take|taken |me|us|him|her|them|number|my_number|this_number|my_name from|off|off_of \
     |the|your|our|this|all |call|calling list|lists|database",
    "cease |and desist",
    "aus|von |der|ihrer liste streichen|löschen|entfernen|nehmen",
    "quitar|eliminar|borrar|sacar|quíteme|quiteme|sáqueme de |la|su lista",
];

const HINTS: &[&str] = &[
    "litigator|litigious|harassment|harassing|abmahnung|werbewiderspruch",
    "no |phone|sales|cold calls|contact|consent|solicitation|soliciting|telemarketing",
    "remove|delete me|him|her|number|my_number|this_number",
    "please|pls remove",
    "be removed|taken_off",
    "take me|him|her off",
    "leave me|him|her|us alone",
    "revoked|withdrew consent",
    "consent revoked|withdrawn",
    "ftc|fcc|tcpa complaint|lawsuit",
    "complaint|complained to |the ftc|fcc",
    "will|threatened_to|threatens_to sue",
    "keine einwilligung|werbung",
    "sin consentimiento",
];

/// Matched as substrings, since Chinese has no word boundaries.
const CHINESE_REQUESTS: &str = "不要再打 不要打电话 不要打電話 不要来电 不要再来电 不要联系 不要再联系 不要再给我打 不要给我打 别再打 別再打 \
    别打电话 别打了 别再联系 请勿来电 請勿來電 请勿拨打 请勿致电 请勿联系 请勿打扰 勿再 拒绝来电 禁止外呼 勿扰 免打扰 黑名单";
const CHINESE_QUALIFIERS: &str = "点 點 午 早上 晚上 周 星期 今天 上班 不在 不是 非黑 移出";

/// Prepositions that make a number a time of day.
const TIME_BOUNDS: &str =
    "before after until till til between past at vor nach bis ab zwischen antes después despues hasta";
const TIMES: &str = "am pm uhr oclock noon lunch dinner morning afternoon evening night early late today tonight tomorrow \
    weekend weekday monday tuesday wednesday thursday friday saturday sunday mon tue wed thu fri sat sun morgen vormittag \
    mittag nachmittag abend heute wochenende montag dienstag mittwoch donnerstag freitag samstag sonntag hoy mañana tarde \
    noche lunes martes miércoles jueves viernes sábado domingo";
const FILLERS: &str = "me him her them us again back please on in during the this next and or to a p m est cst mst pst bitte \
    und de del la las el los por";

/// Words that limit a request to a condition, a number or another channel.
const CONDITIONS: &str = "before until till during unless if when while yet work office home cell mobile email emails mail \
    sms text texts newsletter vor bis antes hasta";
const COMPANY_WORDS: &str = "inc llc ltd corp co gmbh group holdings logistics services solutions systems consulting";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phrase {
    /// A term such as "DNC", which can also be part of a name.
    Label,
    /// A request such as "do not call", which may be limited to certain times.
    Request,
    Removal,
    /// At most flags the row for review.
    Hint,
}

static PHRASES: LazyLock<BTreeMap<String, Phrase>> = LazyLock::new(|| {
    let mut phrases: BTreeMap<String, Phrase> = dnc_phrases().map(|label| (label.to_owned(), Phrase::Label)).collect();
    for (patterns, kind) in [(HINTS, Phrase::Hint), (REMOVALS, Phrase::Removal), (REQUESTS, Phrase::Request)] {
        phrases.extend(patterns.iter().copied().flat_map(expand).map(|text| (text, kind)));
    }
    phrases
});

/// The folded phrases of a pattern.
fn expand(pattern: &str) -> Vec<String> {
    pattern.split(' ').fold(vec![String::new()], |starts, choices| {
        starts.iter().flat_map(|start| choices.split('|').map(move |word| format!("{start}{}", fold(word)))).collect()
    })
}

/// The strongest do-not-call indication in a text. In columns other than notes, a label such as "DNC" counts only at
/// the end of a clause, and then only as ambiguous.
pub(crate) fn mark_in(text: &str, is_note: bool) -> Option<Mark> {
    if !text.contains(char::is_alphabetic) {
        return None;
    }
    let mut text = text.replace(['\'', '’'], "").replace(". ", ";");
    if !is_note {
        text = text.replace(" - ", ";").replace([')', ']', '*', ':'], ";");
    }
    text.split([',', ';', '!', '\n', '，', '。', '；']).filter_map(|clause| clause_mark(clause, is_note)).max()
}

fn clause_mark(clause: &str, is_note: bool) -> Option<Mark> {
    let contains = |parts: &str| parts.split(' ').any(|part| clause.contains(part));
    if !clause.is_ascii() && contains(CHINESE_REQUESTS) {
        return Some(if contains(CHINESE_QUALIFIERS) { Mark::Ambiguous } else { Mark::Dnc });
    }
    let words = clause.split(|char: char| !char.is_alphanumeric());
    let words: Vec<String> = words.filter(|word| !word.is_empty()).map(fold).collect();
    let marks = (0..words.len()).filter_map(|start| {
        let (before, rest) = words.split_at(start);
        let (kind, length) = leading_phrase(rest)?;
        let (phrase, after) = rest.split_at(length);
        if is_negated(kind, before) || is_dnc_phrase(&phrase.concat()) && is_cleared(after) {
            return None;
        }
        let is_conditional = has_any(&after[..after.len().min(3)], CONDITIONS);
        match kind {
            Phrase::Label if !is_note => after.is_empty().then_some(Mark::Ambiguous),
            Phrase::Label if after.first().is_some_and(|word| is_in(COMPANY_WORDS, word)) => None,
            Phrase::Label if before.last().is_some_and(|word| is_in("from off at for", word)) => Some(Mark::Ambiguous),
            Phrase::Request | Phrase::Hint if is_schedule(after) => None,
            // German word order: "vor 17 Uhr nicht anrufen".
            Phrase::Request if after.is_empty() && has_any(phrase, "anrufen") && is_schedule(before) => None,
            Phrase::Request if (1..=after.len().min(4)).any(|end| is_schedule(&after[..end])) => Some(Mark::Ambiguous),
            // "Could not be contacted" is a dial result.
            Phrase::Request if before.last().is_some_and(|word| is_in("could can konnte", word)) => None,
            _ if kind == Phrase::Hint || is_conditional => Some(Mark::Ambiguous),
            _ => Some(Mark::Dnc),
        }
    });
    marks.max()
}

/// The longest known phrase at the start of `words`, and its length in words. Once a request has matched, a longer
/// label does not replace it.
fn leading_phrase(words: &[String]) -> Option<(Phrase, usize)> {
    // The name "Don Tring" is not "don't ring".
    if matches!(words, [first, second, ..] if first == "don" && second != "t") {
        return None;
    }
    let (mut text, mut found) = (String::new(), None);
    for (index, word) in words.iter().enumerate() {
        text.push_str(word);
        match PHRASES.range::<str, _>((Bound::Included(text.as_str()), Bound::Unbounded)).next() {
            Some((_, Phrase::Label)) if matches!(found, Some((Phrase::Request, _))) => {}
            Some((phrase, kind)) if *phrase == text => found = Some((*kind, index + 1)),
            Some((phrase, _)) if phrase.starts_with(&text) => {}
            _ => break,
        }
    }
    found
}

fn has_any(words: &[String], list: &str) -> bool {
    words.iter().any(|word| is_in(list, word))
}

fn is_negated(kind: Phrase, before: &[String]) -> bool {
    let word = before.iter().rfind(|word| !is_in("on the a", word));
    word.is_some_and(|word| is_in("not dont non kein", word) || word == "no" && kind == Phrase::Label)
}

/// True if the words after a DNC label say that it does not apply, as in "DNC: no" or "DNC scrubbed".
fn is_cleared(after: &[String]) -> bool {
    let after = &after[usize::from(after.first().is_some_and(|word| word == "list"))..];
    after.first().is_some_and(|word| {
        after.len() == 1 && is_in("ok n no false", word)
            || is_in("checked scrubbed scrub clear cleared clean", word)
                && (has_any(after, "no not") || !has_any(after, "hit match listed failed"))
    })
}

/// True if the words name a time or day, and nothing else.
fn is_schedule(words: &[String]) -> bool {
    let is_bounded = has_any(words, TIME_BOUNDS);
    let is_time = |word: &String| {
        let unit = word.trim_start_matches(|char: char| char.is_ascii_digit());
        is_in(TIMES, unit)
            || is_in(TIMES, unit.trim_end_matches('s'))
            || is_bounded && unit.is_empty() && word.len() <= 2
    };
    words.iter().any(is_time)
        && words.iter().all(|word| is_time(word) || is_in(TIME_BOUNDS, word) || is_in(FILLERS, word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_time_or_day_qualifies_a_request() {
        for (notes, expected) in [
            (
                "remove from list|do not call after complaint to FTC|Customer asked not to be called|take me off your list|\
                 no more calls|Don’t phone|do not call at all|opted out on Monday|said no do not call|\
                 bitte nicht mehr anrufen|no me llamen más|客户说不要再打了",
                Some(Mark::Dnc),
            ),
            (
                "do not call at work|do not call after 3 complaints|known litigator|removed from DNC",
                Some(Mark::Ambiguous),
            ),
            (
                "do not call before 5|don't call me after 8:30pm|no calls on Sundays|vor 17 Uhr nicht anrufen|not on DNC|\
                 DNC scrubbed 12/1 - clean|works at DNC Logistics|could not be contacted|do not remove from list|Don Tring",
                None,
            ),
        ] {
            for note in notes.split('|') {
                assert_eq!(mark_in(note, true), expected, "{note}");
            }
        }
    }
}
