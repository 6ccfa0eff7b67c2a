//! Recognises outcome names that mean do-not-call. `apply` depends on these word lists, so unlike the DNC markers of
//! lead files they can change only with a feature level.

use crate::site::{CampaignSpec, Retry};

/// In lower case, without spaces and punctuation.
const PHRASES: &str = "dnc dncl dncc dncw qdnc dnd dnclist donotcall donotcallagain donotcalllist donotphone donotcontact \
    donotdial donotring donotdisturb dontcall dontcontact nevercall stopcalling nomorecalls optout optedout optouts \
    unsubscribe unsubscribed blacklist blacklisted nichtanrufen nichtmehranrufen anrufsperre robinsonliste sperrliste \
    werbesperre nepasappeler nollamar 勿扰 禁止外呼 黑名单 请勿来电 免打扰";
/// Names that mean do-not-call only if they are the entire outcome name.
const WHOLE_NAMES: &str = "never nocalls stop remove suppress suppressed tps ctps robinson gesperrt";
/// Words before a phrase that negate it or name another channel.
const NEGATIONS: &str = "no not non kein email mail sms fax newsletter";
/// Words after a phrase that restrict it, as in "do not call before 5".
const QUALIFIERS: &str = "before after until till between during on at in this now weekends mornings evenings today \
    checked scrubbed clear cleared vor nach email mail sms fax newsletter";

impl CampaignSpec {
    /// Like [`Self::retry_after`], but an outcome or group whose name means do-not-call yields `never`, unless it has
    /// its own rule.
    pub fn retry_or_dnc(&self, outcome: &str) -> Option<Retry> {
        let mut name = outcome;
        loop {
            if let Some(retry) = self.retry.get(name) {
                return Some(*retry);
            }
            if is_dnc_name(name) {
                return Some(Retry::Never);
            }
            (name, _) = name.rsplit_once('/')?;
        }
    }
}

/// True if the name of an outcome, or of one of its groups, means do-not-call.
pub fn means_dnc(outcome: &str) -> bool {
    std::iter::successors(Some(outcome), |name| Some(name.rsplit_once('/')?.0)).any(is_dnc_name)
}

fn is_dnc_name(name: &str) -> bool {
    name.rsplit('/').next().is_some_and(has_dnc_phrase) || is_in(WHOLE_NAMES, &name.to_lowercase())
}

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|item| item == word)
}

fn has_dnc_phrase(name: &str) -> bool {
    name.to_lowercase().split([',', ';', ':', '(']).any(|clause| {
        let words: Vec<&str> = clause.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
        (0..words.len()).any(|start| {
            let previous = words[..start].iter().rfind(|word| !is_in("on the a", word));
            previous.is_none_or(|word| !is_in(NEGATIONS, word))
                && (start + 1..=words.len().min(start + 3)).any(|end| {
                    is_in(PHRASES, &words[start..end].concat())
                        && words.get(end).is_none_or(|word| !is_in(QUALIFIERS, word))
                })
        })
    })
}
