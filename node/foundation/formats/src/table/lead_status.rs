//! The statuses and do-not-call marks of lead files. Word lists are normalised as by [`crate::table::fold`].

use std::collections::BTreeSet;
use std::sync::LazyLock;

use strowger_api::LeadTreatment;

use crate::table::dnc_text::mark_in;
use crate::table::{cell, crm};

/// Statuses of leads that still need to be dialled: VICIdial's system codes, followed by common words.
const DIAL: &str = "new queue a aa am al b ab n na drop xdrop pdrop adct pu eri lrerr callbk qcfail timeot afthrs nanque \
    maxcal qvmail newlead open active pending fresh due todo notcalled notcontacted opennotcontacted noanswer busy \
    machine answeringmachine voicemail callback retry abandoned failed neu offen 新 未联系 未接 忙";

/// Statuses of finished leads. `CBHOLD` and `INCALL` are in neither list, because such leads are assigned to an agent
/// on the other dialer.
const FINISHED: &str = "sale ni np dec dc adc xfer afax pm svyext svyvm svyhu svyrec svyclm mlinat lsmerg wn dup sold \
    salemade won lost closed closedwon closedlost converted done complete completed finished answered reached sent \
    dropped notinterested nointerest declined declinedsale refused disconnected disconnectednumber wrongnumber badnumber \
    invalid invalidnumber deceased duplicate erledigt verkauft keininteresse 成交 已成交 已完成 空号 无意向";

/// Do-not-call phrases, besides [`crm::DO_NOT_CALL`].
const DNC: &str = "dncl dncc dncw qdnc dnd dontcall dontcontact donotcallagain donotcalllist dnclist donotdial donotring \
    donotdisturb nevercall stopcalling optout optedout optouts unsubscribe unsubscribed blacklist blacklisted \
    robinsonliste sperrliste werbesperre nichtmehranrufen nepasappeler nollamar 黑名单 请勿来电 免打扰";

/// Words that mean do-not-call only as a whole status or heading.
const DNC_STANDALONE: &str =
    "nocall nocalls never stop remove suppress suppressed suppression tps ctps robinson gesperrt";

/// Values of a consent column that mean no consent, besides a plain no.
const NO_CONSENT: &str =
    "f revoked withdrawn denied declined refused expired pending missing notgiven widerrufen 不同意";

/// Values of a DNC flag that clear a number, besides a plain no. `n` is also MySQL's `\N`.
const NOT_LISTED: &str = "n f ok clean clear cleared callable allow allowed pass passed good safe valid nomatch notfound \
    notlisted unlisted notregistered unregistered nondnc nodnc notdnc notondnc notonlist notondnclist 00 00000000";

/// Values of a DNC flag that list a number, besides a plain yes, a date and a DNC phrase.
const LISTED: &str = "t on set listed registered match matched hit flagged blocked federal national state internal";

/// Headings of a DNC flag that contain no DNC phrase.
const REGISTER_HEADINGS: &str =
    "tpsregistered ctpsregistered tpsflag tpsstatus tpsmatch ontps istps donotsolicit nosolicit";

/// Headings of a flag that permits calls.
const CALLABLE: &str = "callable oktocall cancall maycall callallowed allowcalls";

/// Like [`crate::table::fold`], but also converts the full-width letters of Chinese input methods to ASCII.
pub(crate) fn fold(text: &str) -> String {
    let narrow = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        _ => c,
    };
    crate::table::fold(text).chars().map(narrow).collect()
}

pub(crate) fn is_in(words: &str, folded: &str) -> bool {
    words.split(' ').any(|word| word == folded)
}

pub(crate) fn dnc_phrases() -> impl Iterator<Item = &'static str> {
    crm::DO_NOT_CALL.split(' ').chain(DNC.split(' '))
}

pub(crate) fn is_dnc_phrase(folded: &str) -> bool {
    static PHRASES: LazyLock<BTreeSet<&str>> = LazyLock::new(|| dnc_phrases().collect());
    PHRASES.contains(folded)
}

/// True if free text contains a do-not-call request.
pub fn mentions_dnc(text: &str) -> bool {
    mark_in(text, true) == Some(Mark::Dnc)
}

/// The strength of a cell's do-not-call indication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    /// Ambiguous: the row is rejected until the user decides.
    Ambiguous,
    Dnc,
}

/// Classifies a status; `None` if it is unknown.
pub fn treatment_of(status: &str) -> Option<LeadTreatment> {
    let folded = fold(status);
    if is_in(DIAL, &folded) || cell::is_placeholder(status) {
        Some(LeadTreatment::Dial)
    } else if is_in(FINISHED, &folded) {
        Some(LeadTreatment::Finished)
    } else {
        // VICIdial's codes have up to six characters.
        let is_code = folded.len() <= 6 && folded.starts_with("dnc");
        (is_code || is_in(DNC_STANDALONE, &folded) || mentions_dnc(status)).then_some(LeadTreatment::Dnc)
    }
}

/// How a column can flag its row as do-not-call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DncColumn {
    /// A DNC flag. A value that is neither a clear yes nor a clear no flags the row for review.
    Flag,
    /// A permission to call: a clear no means DNC.
    Permission,
    /// Free text, which is searched for DNC phrases.
    Notes,
    /// A name, which may have a DNC request appended.
    Name,
    /// Missing consent flags the row for review.
    Consent,
    /// A flag such as `Litigator` flags the row for review.
    Risk,
    /// The whole cell must be a DNC phrase. A request within other text is ambiguous, and "DNC Holdings" does not
    /// match.
    Other,
    /// An opt-out for another channel, such as e-mail.
    Unrelated,
}

impl DncColumn {
    /// Classifies a column by its heading.
    pub fn from_heading(heading: &str) -> Self {
        let folded = fold(heading);
        let has_any = |words: &str| words.split(' ').any(|word| folded.contains(word));
        let is_dnc = dnc_phrases().any(|phrase| folded.contains(phrase))
            || is_in(DNC_STANDALONE, &folded)
            || has_any(REGISTER_HEADINGS);
        let is_risk = mentions_dnc(heading)
            || has_any("litigat litigious complainer revoked noconsent consentwithdrawn tcparisk");
        let is_detail = has_any("date time url text language source note proof check scrub")
            || ["id", "ip", "at"].iter().any(|suffix| folded.ends_with(suffix));
        if has_any("mail sms fax newsletter") && !has_any("call phone") {
            Self::Unrelated
        } else if is_dnc && !has_any("check scrub wash screen clear verif") {
            Self::Flag
        } else if is_in(CALLABLE, &folded) {
            Self::Permission
        } else if is_risk && !is_dnc && !has_any("check scrub") {
            Self::Risk
        } else if has_any("consent optin optedin permissiontocall einwilligung 同意") && !is_detail {
            Self::Consent
        } else if has_any(
            "comment note remark reason why tag flag status dispo phone bemerkung notiz kommentar notas comentario observaci 备注",
        ) {
            Self::Notes
        } else if is_in(
            "name fullname firstname lastname surname contact contactname customername vorname nachname nombre 姓名",
            &folded,
        ) {
            Self::Name
        } else {
            Self::Other
        }
    }

    /// True if this cell flags its row as DNC.
    pub fn is_marked(self, text: &str) -> bool {
        match self {
            Self::Flag => parse_flag(text) == Some(true),
            Self::Permission => cell::parse_bool(text) == Some(false) || mentions_dnc(text),
            Self::Notes => mentions_dnc(text),
            Self::Name => is_dnc_phrase(&fold(text)) || mark_in(text, false) == Some(Mark::Dnc),
            Self::Other | Self::Consent | Self::Risk => {
                text.contains(char::is_alphabetic) && is_dnc_phrase(&fold(text))
            }
            Self::Unrelated => is_in(crm::DO_NOT_CALL, &fold(text)),
        }
    }

    /// The reason, if any, why this cell requires the user's review before an unmarked row is dialled.
    pub fn review_reason(self, heading: &str, text: &str) -> Option<String> {
        let lacks_consent = || {
            cell::parse_bool(text).map_or_else(
                || cell::is_placeholder(text) || is_in(NO_CONSENT, &fold(text)) || mark_in(text, true).is_some(),
                |is_given| !is_given,
            )
        };
        let what = match self {
            Self::Consent if lacks_consent() => "no consent",
            Self::Flag if parse_flag(text).is_none() => "unknown do-not-call value",
            Self::Risk if parse_flag(text) != Some(false) => "compliance risk",
            Self::Notes | Self::Permission | Self::Name | Self::Other
                if mark_in(text, self == Self::Notes).is_some() =>
            {
                "possible do-not-call request"
            }
            _ => return None,
        };
        Some(format!("{what}: column \"{heading:.40}\" has \"{text:.80}\""))
    }
}

/// Whether a DNC flag lists its row; `None` for an unknown value.
fn parse_flag(text: &str) -> Option<bool> {
    let folded = fold(text);
    // The date of the request. Access and Visual Basic write true as -1.
    let is_date = folded.bytes().filter(u8::is_ascii_digit).count() >= 4 && folded.contains(['1', '2']);
    let is_listed =
        || is_date || text.trim() == "-1" || is_in(LISTED, &folded) || treatment_of(text) == Some(LeadTreatment::Dnc);
    let is_clear = cell::is_placeholder(text) || is_in(NOT_LISTED, &folded);
    cell::parse_bool(text).or_else(|| if is_clear { Some(false) } else { is_listed().then_some(true) })
}

/// Headings of a time zone or UTC offset, besides those that end with "timezone".
const ZONE_HEADINGS: &str =
    "tz timezonename tzname gmtoffsetnow gmtoffset utcoffset tzoffset zeitzone zonahoraria 时区";
const STATE_HEADINGS: &str = "state st statecode statename province prov provincecode stateprovince stateorprovince homestate \
    addressstate mailingstate mailingstateprovince billingstate billingstateprovince";

/// True for a column that gives a lead's time zone.
pub fn is_zone_heading(heading: &str) -> bool {
    let folded = crate::table::fold(heading);
    folded.ends_with("timezone") || is_in(ZONE_HEADINGS, &folded)
}

/// True for a column with a state or province, which gives the time zone of a North American lead.
pub fn is_state_heading(heading: &str) -> bool {
    is_in(STATE_HEADINGS, &crate::table::fold(heading))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_are_classified_in_any_spelling() {
        for (statuses, expected) in [
            ("NEW|na|B|No Answer|", Some(LeadTreatment::Dial)),
            ("SALE|ni|DC|Not interested", Some(LeadTreatment::Finished)),
            ("dnc|DNCL|D.N.C.|Do Not Call|don't call|OPT_OUT|Federal DNC|ＤＮＣ|勿扰", Some(LeadTreatment::Dnc)),
            ("CBHOLD|HOT|not DNC", None),
        ] {
            for status in statuses.split('|') {
                assert_eq!(treatment_of(status), expected, "{status}");
            }
        }
    }

    #[test]
    fn missing_consent_needs_review_but_is_not_dnc() {
        for (heading, text, expected) in [
            ("TCPA Consent", "N", true),
            ("phone_opt_in", "", true),
            ("TCPA Consent", "Y", false),
            ("Email consent", "N", false),
            ("Litigator", "Y", true),
            ("Litigator", "", false),
            ("Name", "Ann Lee (DNC)", true),
            ("Name", "DNC Logistics", false),
            ("Company", "DNC Logistics", false),
            ("address3", "take me off your list", true),
        ] {
            let column = DncColumn::from_heading(heading);
            assert!(!column.is_marked(text), "{heading}: {text}");
            assert_eq!(column.review_reason(heading, text).is_some(), expected, "{heading}: {text}");
        }
    }

    #[test]
    fn dnc_flag_is_set_clear_or_doubtful() {
        for (values, expected) in [
            ("Y|1|-1|Federal DNC|Registered|2026-03-01|3 Mar 2026|opt-out", Some(true)),
            ("N||Clean|Not listed|Not on DNC|Non-DNC|Not Registered|Passed|\\N|0000-00-00", Some(false)),
            ("Pending|W|see notes|7", None),
        ] {
            for text in values.split('|') {
                for heading in ["DNC Status", "TPS Registered", "Do Not Solicit"] {
                    let column = DncColumn::from_heading(heading);
                    let found = column.review_reason(heading, text).is_none().then(|| column.is_marked(text));
                    assert_eq!(found, expected, "{heading}: {text}");
                }
            }
        }
    }

    #[test]
    fn dnc_detection_depends_on_column_kind() {
        for (heading, text, expected) in [
            ("Name", "Ce Cc DO NOT CALL", true),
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
            assert_eq!(DncColumn::from_heading(heading).is_marked(text), expected, "{heading}: {text}");
        }
    }
}
