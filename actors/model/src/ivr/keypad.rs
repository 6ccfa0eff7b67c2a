//! Names on the telephone keypad (ITU-T E.161), for dial-by-name.

use unicode_normalization::UnicodeNormalization;

use crate::limits;
use crate::site::NamePart;

/// The letters of the digits 2 to 9.
const KEYPAD: [&str; 8] = ["abc", "def", "ghi", "jkl", "mno", "pqrs", "tuv", "wxyz"];

/// The letters of a name as `a` to `z`, without accents. Other scripts are dropped.
pub fn spelling(name: &str) -> String {
    let mut letters = String::new();
    for c in name.nfkd().flat_map(char::to_lowercase) {
        match c {
            'a'..='z' => letters.push(c),
            // These have no Unicode decomposition.
            'ß' => letters.push_str("ss"),
            'æ' => letters.push_str("ae"),
            'œ' => letters.push_str("oe"),
            'þ' => letters.push_str("th"),
            'đ' | 'ð' => letters.push('d'),
            'ħ' => letters.push('h'),
            'ı' => letters.push('i'),
            'ł' => letters.push('l'),
            'ø' => letters.push('o'),
            _ => {}
        }
    }
    letters
}

/// True if the digits spell the start of that part of a name. Müller matches as Muller and as Mueller.
pub fn name_matches(name: &str, part: NamePart, digits: &str) -> bool {
    let name: String = name.nfc().flat_map(char::to_lowercase).collect();
    let digraphs = [('ä', "ae"), ('ö', "oe"), ('ü', "ue"), ('ø', "oe"), ('å', "aa")];
    let transcribed = digraphs.iter().fold(name.clone(), |name, (c, digraph)| name.replace(*c, digraph));
    variant_matches(&name, part, digits) || transcribed != name && variant_matches(&transcribed, part, digits)
}

fn variant_matches(name: &str, part: NamePart, digits: &str) -> bool {
    // A remark such as "(Sales)" is not part of the name.
    let name = name.split_once(" (").map_or(name, |(name, _)| name);
    let (first, last) = match name.split_once(',') {
        Some((last, first)) => (keypad_words(first), keypad_words(last)),
        None => {
            let is_title = |word: &&str| word.ends_with('.') || spelling(word).is_empty();
            let mut words = name.split_whitespace().skip_while(is_title);
            let first = keypad_words(words.next().unwrap_or(name));
            (first, words.flat_map(keypad_words).collect())
        }
    };
    let words = match part {
        NamePart::First if !first.is_empty() => first,
        NamePart::Last if !last.is_empty() => last,
        NamePart::Both | NamePart::First | NamePart::Last => [first, last].concat(),
    };
    if digits.len() < limits::DIRECTORY_LETTERS {
        return words.iter().any(|word| word == digits);
    }
    (0..words.len()).any(|start| words[start..].concat().starts_with(digits))
}

/// Converts each word to keypad digits.
fn keypad_words(text: &str) -> Vec<String> {
    let digit = |c: char| ('2'..='9').zip(KEYPAD).find_map(|(digit, letters)| letters.contains(c).then_some(digit));
    text.split([' ', '-', '.', '_'])
        .map(|word| spelling(word).chars().filter_map(digit).collect::<String>())
        .filter(|word| !word.is_empty())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_keypad_spellings() {
        use NamePart::{Both, First, Last};
        assert_eq!(keypad_words("Quiz Smith"), ["7849", "76484"]);
        for (name, part, typed, expected) in [
            ("Jörg Müller", Last, "mul", true),
            ("Jörg Müller", Last, "mueller", true),
            ("Jo\u{308}rg Müller", First, "joe", true),
            ("Jörg Müller", Last, "jor", false),
            ("Jörg Müller", Both, "jorgm", true),
            ("Jörg Müller", Both, "mu", false),
            ("Łukasz Groß", Both, "lukaszgross", true),
            ("Đặng Nguyễn", Both, "dangnguyen", true),
            ("Dr. Éva O'Brien", First, "eva", true),
            ("Dr. Éva O'Brien", Last, "obr", true),
            ("Smith, Ann", Last, "smi", true),
            ("Smith, Ann", First, "smi", false),
            ("Jan van der Berg", Last, "vand", true),
            ("Jan van der Berg", Last, "ber", true),
            ("Ann Lee-Smith (Sales)", Last, "smi", true),
            ("Ann Lee-Smith (Sales)", Both, "sal", false),
            ("Wei Li", Last, "li", true),
            ("Reception", Last, "rec", true),
            ("张伟", Both, "", false),
        ] {
            let digits = keypad_words(typed).concat();
            assert_eq!(name_matches(name, part, &digits), expected, "{name}: {typed}");
        }
    }
}
