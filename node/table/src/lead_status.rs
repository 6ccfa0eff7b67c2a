//! The statuses and do-not-call marks of lead files. Word lists are in the form of [`crate::fold`].

use std::collections::BTreeSet;
use std::sync::LazyLock;

use strowger_api::LeadTreatment;

use crate::{cell, crm};

/// VICIdial's system statuses of leads that are still to be worked, then plain words.
const DIAL: &str = "new queue a aa am al b ab n na drop xdrop pdrop adct pu eri lrerr callbk qcfail timeot afthrs nanque \
    maxcal qvmail newlead open active pending fresh due todo notcalled notcontacted opennotcontacted noanswer busy \
    machine answeringmachine voicemail callback retry abandoned failed neu offen 新 未联系 未接 忙";

/// The same for finished leads. `CBHOLD` and `INCALL` belong to an agent of the other dialer, and are in neither list.
const FINISHED: &str = "sale ni np dec dc adc xfer afax pm svyext svyvm svyhu svyrec svyclm mlinat lsmerg wn dup sold \
    salemade won lost closed closedwon closedlost converted done complete completed finished answered reached sent \
    dropped notinterested nointerest declined declinedsale refused disconnected disconnectednumber wrongnumber badnumber \
    invalid invalidnumber deceased duplicate erledigt verkauft keininteresse 成交 已成交 已完成 空号 无意向";

/// Phrases that ask for no calls, besides [`crm::DO_NOT_CALL`].
const DNC: &str = "dncl dncc dncw qdnc dnd dontcall dontcontact donotcallagain donotcalllist dnclist donotdial donotring \
    donotdisturb nevercall stopcalling optout optedout optouts unsubscribe unsubscribed blacklist blacklisted \
    robinsonliste sperrliste werbesperre nichtmehranrufen nepasappeler nollamar 黑名单 请勿来电 免打扰";

/// Words that do so only as a whole status or heading.
const DNC_ALONE: &str =
    "nocall nocalls never stop remove suppress suppressed suppression tps ctps robinson gesperrt";

/// Words after a phrase that restrict or negate it, as in "do not call before 5".
const QUALIFIERS: &str = "before after until till between during on at in weekends mornings evenings today checked \
    scrubbed scrub clear cleared clean ok no false vor nach";

/// Headings of a flag that permits calls.
const CALLABLE: &str =
    "callable oktocall cancall maycall callallowed allowcalls phoneoptin callconsent";

/// Also narrows full-width letters, as a Chinese input method types them.
fn fold(text: &str) -> String {
    let narrow = |letter: char| match letter {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(letter) - 0xfee0).unwrap_or(letter),
        _ => letter,
    };
    crate::fold(text).chars().map(narrow).collect()
}

fn is_in(words: &str, folded: &str) -> bool {
    words.split(' ').any(|word| word == folded)
}

fn dnc_phrases() -> impl Iterator<Item = &'static str> {
    crm::DO_NOT_CALL.split(' ').chain(DNC.split(' '))
}

fn is_dnc_phrase(folded: &str) -> bool {
    static PHRASES: LazyLock<BTreeSet<&str>> = LazyLock::new(|| dnc_phrases().collect());
    PHRASES.contains(folded)
}

/// True if free text asks for no calls.
pub fn mentions_dnc(text: &str) -> bool {
    text.split([',', ';', '\n']).any(|clause| {
        let words = clause.split(|char: char| !char.is_alphanumeric());
        let words: Vec<String> = words.filter(|word| !word.is_empty()).map(fold).collect();
        (0..words.len()).any(|start| {
            let mut before = words[..start]
                .iter()
                .rev()
                .filter(|word| !is_in("on the a", word));
            !before
                .next()
                .is_some_and(|word| is_in("no not non kein", word))
                && (start + 1..=words.len().min(start + 3)).any(|end| {
                    is_dnc_phrase(&words[start..end].concat())
                        && !words.get(end).is_some_and(|next| is_in(QUALIFIERS, next))
                })
        })
    })
}

/// What a status means; `None` if it is unknown.
pub fn treatment_of(status: &str) -> Option<LeadTreatment> {
    let folded = fold(status);
    if is_in(DIAL, &folded) || cell::is_placeholder(status) {
        Some(LeadTreatment::Dial)
    } else if is_in(FINISHED, &folded) {
        Some(LeadTreatment::Finished)
    } else {
        // VICIdial's codes have up to six characters.
        let is_code = folded.len() <= 6 && folded.starts_with("dnc");
        (is_code || is_in(DNC_ALONE, &folded) || mentions_dnc(status)).then_some(LeadTreatment::Dnc)
    }
}

/// How a column can mark its row do-not-call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DncColumn {
    /// By anything but a clear no.
    Flag,
    /// By a clear no.
    Permission,
    /// By a phrase within its text.
    Notes,
    /// By a cell that is only such a phrase, so that "DNC Holdings" is not one.
    Other,
    /// It concerns another channel.
    Unrelated,
}

impl DncColumn {
    /// The kind of column that a heading denotes.
    pub fn of(heading: &str) -> Self {
        let folded = fold(heading);
        let has_any = |words: &str| words.split(' ').any(|word| folded.contains(word));
        let is_dnc =
            dnc_phrases().any(|phrase| folded.contains(phrase)) || is_in(DNC_ALONE, &folded);
        if has_any("mail sms fax newsletter") && !has_any("call phone") {
            Self::Unrelated
        } else if is_dnc && !has_any("check scrub wash screen clear verif") {
            Self::Flag
        } else if is_in(CALLABLE, &folded) {
            Self::Permission
        } else if has_any(
            "comment note remark reason why tag flag status dispo phone bemerkung notiz 备注",
        ) {
            Self::Notes
        } else {
            Self::Other
        }
    }

    /// True if this cell marks its row.
    pub fn is_marked(self, text: &str) -> bool {
        match self {
            Self::Flag => {
                crm::is_flagged(text)
                    && !is_in(
                        "f ok clean clear callable notlisted 00 00000000",
                        &fold(text),
                    )
            }
            Self::Permission => cell::parse_bool(text) == Some(false) || mentions_dnc(text),
            Self::Notes => mentions_dnc(text),
            Self::Other => text.contains(char::is_alphabetic) && is_dnc_phrase(&fold(text)),
            Self::Unrelated => is_in(crm::DO_NOT_CALL, &fold(text)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_are_classified_in_any_spelling() {
        for (statuses, expected) in [
            ("NEW|na|B|No Answer|", Some(LeadTreatment::Dial)),
            ("SALE|ni|DC|Not interested", Some(LeadTreatment::Finished)),
            (
                "dnc|DNCL|D.N.C.|Do Not Call|don't call|OPT_OUT|Federal DNC|ＤＮＣ|勿扰",
                Some(LeadTreatment::Dnc),
            ),
            ("CBHOLD|HOT|not DNC", None),
        ] {
            for status in statuses.split('|') {
                assert_eq!(treatment_of(status), expected, "{status}");
            }
        }
    }

    #[test]
    fn a_mark_depends_on_its_column() {
        for (heading, text, expected) in [
            ("is_dnc", "Y", true),
            ("DNC date", "2026-03-01", true),
            ("DNC status", "clean", false),
            ("DNC scrubbed", "Y", false),
            ("Email Opt Out", "true", false),
            ("OK to call", "no", true),
            ("comments", "angry, please do not call again", true),
            ("comments", "do not call before 5", false),
            ("comments", "not on the DNC list", false),
            ("address3", "Do-Not-Call", true),
            ("company", "DNC Holdings", false),
            ("last_name", "Robinson", false),
        ] {
            assert_eq!(
                DncColumn::of(heading).is_marked(text),
                expected,
                "{heading}: {text}"
            );
        }
    }
}
