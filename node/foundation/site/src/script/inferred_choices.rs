//! Infers the default `accept` of a survey question from the choices in its text or branches.
//!
//! Rejecting a valid answer is worse than storing an invalid one, so ambiguous wording yields a wider set, or no
//! restriction.

use std::collections::BTreeSet;

use strowger_model::site::{CollectSpec, DigitRule, FlowStep, IvrTarget};

const ENGLISH_NUMBERS: &str = "zero one two three four five six seven eight nine ten";
const CHINESE_NUMBERS: &str = "零 一 二 三 四 五 六 七 八 九 十";
const PRESS_WORDS: &str = "press dial enter choose select 按";
const RANGE_WORDS: &str = "to through - – ~ 到 至";
const OR_WORDS: &str = "or 或";
/// A number followed by one of these is not a DTMF choice.
const UNIT_WORDS: &str =
    "minutes hours day days week weeks month months year years times digit digits % 天 周 个 年 岁 位";
/// Words that mark a question about a quantity. In such a question, numbers count as choices only if the caller is told
/// to press them.
const QUANTITY_WORDS: &str = "many old number 少 几";
/// Phrases that mark a list of choices as incomplete.
const OPEN_ENDED: [&str; 5] = ["so on", "etc.", "other key", "类推", "其他键"];

/// The valid answers to `collect`, which is followed by the steps in `rest`; empty if they cannot be inferred.
pub(super) fn infer_answers(collect: &CollectSpec, rest: &[FlowStep]) -> Vec<(u32, u32)> {
    let DigitRule::Any { max, into, .. } = &collect.digits else {
        return Vec::new();
    };
    let max = if *max == 1 { 9 } else { 99 };
    let branches: Vec<(u32, &IvrTarget)> = rest
        .iter()
        .filter_map(|step| match step {
            FlowStep::When { name, is, go } if name == into => Some((is.parse().ok()?, go)),
            _ => None,
        })
        .collect();
    let stated = collect.prompt.text.as_ref().and_then(|_| stated_choices(&collect.prompt.file, max));
    let Some(mut choices) = stated.or_else(|| is_menu(collect, &branches, rest).then(BTreeSet::new)) else {
        return Vec::new();
    };
    choices.extend(branches.iter().map(|(key, _)| *key).filter(|key| *key <= max));
    let mut ranges: Vec<(u32, u32)> = Vec::new();
    for choice in choices {
        match ranges.last_mut() {
            Some((_, high)) if *high + 1 == choice => *high = choice,
            _ => ranges.push((choice, choice)),
        }
    }
    ranges
}

/// True if digits 1 and 2 branch to different targets, and other input is treated like no input.
fn is_menu(collect: &CollectSpec, branches: &[(u32, &IvrTarget)], rest: &[FlowStep]) -> bool {
    let target = |digit: u32| branches.iter().find(|(key, _)| *key == digit).map(|(_, go)| *go);
    target(1).zip(target(2)).is_some_and(|(target, second_target)| target != second_target)
        && matches!(rest.get(branches.len()), Some(FlowStep::Go(go)) if *go == collect.otherwise || *go == IvrTarget::Repeat)
}

fn stated_choices(text: &str, max: u32) -> Option<BTreeSet<u32>> {
    let text = text.to_lowercase();
    if OPEN_ENDED.iter().any(|phrase| text.contains(phrase)) {
        return None;
    }
    let is_quantity = has_any(&tokens(&text), QUANTITY_WORDS);
    let (mut choices, mut is_exact, mut lists_choices) = (BTreeSet::new(), false, false);
    for sentence in text.split(['.', '?', '!', '。', '？', '！']) {
        let words = tokens(sentence);
        let numbers: Vec<(usize, u32)> = (0..words.len()).filter_map(|at| Some((at, number_at(&words, at)?))).collect();
        let (mut found, mut is_explicit) = (BTreeSet::new(), false);
        for (&(start, low), &(end, high)) in numbers.iter().zip(numbers.iter().skip(1)) {
            let connector = &words[end - 1..end];
            let is_range =
                has_any(connector, RANGE_WORDS) || has_any(connector, "and") && has_any(&words[..start], "between");
            if is_range {
                found.extend(low.min(high)..=low.max(high).min(max));
            }
            is_explicit |= low <= max && (is_range || end == start + 2 && has_any(connector, OR_WORDS));
        }
        let has_label = numbers.iter().any(|(at, _)| is_followed_by(&words, *at, "for is means"));
        lists_choices |=
            has_any(&words, PRESS_WORDS) || has_any(&words, "scale") || !is_quantity && (is_explicit || has_label);
        if lists_choices {
            choices.extend(found);
            choices.extend(numbers.iter().map(|(_, key)| *key).filter(|key| *key <= max));
            is_exact |= is_explicit;
        }
    }
    let (low, high) = (*choices.first()?, *choices.last()?);
    if is_exact || choices.contains(&1) && choices.contains(&2) {
        return (low < high).then_some(choices);
    }
    // A prompt such as "1 for poor, 5 for excellent" names only the ends of a scale, so accept the whole range.
    (low < high && low <= 1).then(|| (low..=high).collect())
}

/// Splits text into tokens: each run of ASCII letters and digits is one token, and so is every other non-whitespace
/// character.
fn tokens(text: &str) -> Vec<String> {
    let chars: Vec<char> = text.chars().collect();
    let runs = chars.chunk_by(|c, next| c.is_ascii_alphanumeric() && next.is_ascii_alphanumeric());
    runs.map(String::from_iter).filter(|token| !token.trim().is_empty()).collect()
}

fn number_at(words: &[String], at: usize) -> Option<u32> {
    let word = words.get(at).filter(|_| !is_followed_by(words, at, UNIT_WORDS))?;
    let position =
        |names: &str| (0..).zip(names.split(' ')).find_map(|(number, name)| (name == word).then_some(number));
    // Chinese numerals also occur within ordinary words, such as 一般.
    let is_key = has_any(&words[at.saturating_sub(1)..at], "按 到 至 或") || is_followed_by(words, at, "到 至");
    word.parse().ok().or(position(ENGLISH_NUMBERS)).or(position(CHINESE_NUMBERS).filter(|_| is_key))
}

fn is_followed_by(words: &[String], at: usize, list: &str) -> bool {
    words.get(at + 1..at + 2).is_some_and(|next| has_any(next, list))
}

fn has_any(words: &[String], list: &str) -> bool {
    words.iter().any(|word| list.split(' ').any(|item| item == word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn choices_are_inferred_from_question_text() {
        for (text, expected) in [
            ("Press 1 or 2.", "12"),
            ("Rate us 1 to 5", "12345"),
            ("Question 7. Give us a mark between one and four, or press nine to skip.", "12349"),
            ("If you are under 40, press 1, otherwise 2.", "12"),
            ("Did you order in the last 3 months? Press 1 to confirm or 2 to deny.", "12"),
            ("How satisfied are you, from 1 for not at all, to 5 for very?", "12345"),
            ("Press 1 for poor, or 5 for excellent.", "12345"),
            ("Press 1 for 18 to 34, 2 for 35 to 54, 3 for older.", "123"),
            ("On a scale of 0-10?", "0123456789"),
            ("满意请按1，一般请按2，不满意请按三。", "123"),
            ("请打分，一到五分。", "12345"),
            ("How many children aged 3 to 5 do you have?", ""),
            ("Press 0 for none, 1 for one, and so on.", ""),
            ("Enter your rating, or press 8 to repeat or 9 to skip.", ""),
            ("Press 1 if you agree.", ""),
            ("", ""),
        ] {
            let choices = stated_choices(text, 9).unwrap_or_default();
            assert_eq!(choices.iter().map(u32::to_string).collect::<String>(), expected, "{text}");
        }
    }

    #[test]
    fn choices_are_inferred_from_branches_only_if_exhaustive() {
        let collect = CollectSpec {
            prompt: Default::default(),
            digits: DigitRule::Any { min: 1, max: 1, into: "q".to_owned() },
            accept: Vec::new(),
            wait_ms: 1,
            tries: 1,
            otherwise: IvrTarget::HangUp,
        };
        let when = |is: &str, go| FlowStep::When { name: "q".to_owned(), is: is.to_owned(), go };
        let offered = |second, last| {
            infer_answers(&collect, &[when("1", IvrTarget::Back), when("2", second), FlowStep::Go(last)])
        };
        assert_eq!(offered(IvrTarget::Repeat, IvrTarget::HangUp), [(1, 2)]);
        assert!(offered(IvrTarget::Back, IvrTarget::HangUp).is_empty(), "only low scores branch");
        assert!(offered(IvrTarget::Repeat, IvrTarget::Back).is_empty(), "other answers continue the flow");
    }
}
