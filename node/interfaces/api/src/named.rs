//! Resolves user input to an object by id, name or prefix. Every list and command that takes a name uses these rules.

/// Maximum number of ambiguous matches to list; the rest are only counted.
const TOLD_MAX: usize = 10;

/// An object that a query may match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameCandidate<'a> {
    /// Its id, or its only name.
    pub id: &'a str,
    /// Its display name, if different.
    pub name: Option<&'a str>,
}

/// The result of resolving a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NameMatch<'a> {
    /// The id of the only match.
    One(&'a str),
    /// Several equally good matches.
    Several(Vec<NameCandidate<'a>>),
    /// No match.
    Nothing,
}

/// Match quality, from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// A prefix of the id, the name or a word in the name.
    Beginning,
    /// The whole id or name, ignoring case.
    Whole,
    /// Exactly the id.
    Id,
}

impl NameCandidate<'_> {
    fn fit(&self, word: &str, lower: &str) -> Option<Fit> {
        if self.id == word {
            return Some(Fit::Id);
        }
        let texts = [Some(self.id), self.name];
        let texts = texts.into_iter().flatten().map(|text| text.trim().to_lowercase());
        texts.filter_map(|text| fit(&text, lower)).max()
    }

    /// The label in a list of ambiguous matches.
    fn told(&self) -> String {
        match self.name {
            Some(name) => format!("{name} ({})", self.id),
            None => self.id.to_owned(),
        }
    }
}

fn fit(text: &str, wanted: &str) -> Option<Fit> {
    if text == wanted {
        return Some(Fit::Whole);
    }
    let is_digit = |letter: Option<char>| letter.is_some_and(|letter| letter.is_ascii_digit());
    let begins = |part: &str| {
        // A prefix must not split a number: a1 does not match a17.
        let rest = part.strip_prefix(wanted);
        rest.is_some_and(|rest| !(is_digit(wanted.chars().next_back()) && is_digit(rest.chars().next())))
    };
    // Chinese names have no space between family name and given name.
    let is_inside = || !wanted.is_ascii() && text.contains(wanted);
    let fits = begins(text) || text.split_whitespace().any(begins) || is_inside();
    fits.then_some(Fit::Beginning)
}

impl<'a> NameMatch<'a> {
    /// Resolves `query` among `candidates`. Only the best-ranked matches count.
    pub fn resolve(word: &str, known: impl Iterator<Item = NameCandidate<'a>>) -> Self {
        Self::among(known, word, Fit::Beginning)
    }

    /// Like [`Self::resolve`], but without prefix matching: for writes, or when `candidates` is incomplete.
    pub fn resolve_exact(word: &str, known: impl Iterator<Item = NameCandidate<'a>>) -> Self {
        Self::among(known, word, Fit::Whole)
    }

    fn among(known: impl Iterator<Item = NameCandidate<'a>>, word: &str, least: Fit) -> Self {
        let (word, lower) = (word.trim(), word.trim().to_lowercase());
        if word.is_empty() {
            return Self::Nothing;
        }
        let mut best = least;
        let mut found: Vec<NameCandidate<'a>> = Vec::new();
        for one in known {
            let Some(fit) = one.fit(word, &lower).filter(|fit| *fit >= best) else {
                continue;
            };
            if fit > best {
                best = fit;
                found.clear();
            }
            if !found.iter().any(|other| other.id == one.id) {
                found.push(one);
            }
        }
        match found.as_slice() {
            [] => Self::Nothing,
            [one] => Self::One(one.id),
            _ => Self::Several(found),
        }
    }
}

/// Lists ambiguous matches for the user to choose from.
pub fn format_candidates(fitting: &[NameCandidate<'_>]) -> String {
    let told = fitting.iter().take(TOLD_MAX).map(NameCandidate::told);
    let told: Vec<String> = told.collect();
    match fitting.len().saturating_sub(TOLD_MAX) {
        0 => told.join(", "),
        more => format!("{} and {more} more", told.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn things_are_named_by_id_name_or_beginning() {
        let staff = [
            ("a1", Some("Amy Lee")),
            ("a17", Some("Amy Wong")),
            ("a2", Some("Bob Leeds")),
            ("amy", Some("Carl")),
            ("a4", Some("刘洋")),
            ("a5", Some("Dan")),
            ("a6", Some("dan")),
            ("a7", None),
        ];
        let known = || staff.iter().map(|(id, name)| NameCandidate { id, name: *name });
        for (word, wanted) in [
            ("a1", "a1"),
            ("A1", "a1"),
            // An id outranks a name prefix.
            ("amy", "amy"),
            ("amy l", "a1"),
            ("AMY LEE ", "a1"),
            ("wong", "a17"),
            ("lee", "Amy Lee (a1), Bob Leeds (a2)"),
            ("Dan", "Dan (a5), dan (a6)"),
            ("洋", "a4"),
            (
                "a",
                "Amy Lee (a1), Amy Wong (a17), Bob Leeds (a2), Carl (amy), 刘洋 (a4), Dan (a5), \
                   dan (a6), a7",
            ),
            ("ob", ""),
            ("a3", ""),
            (" ", ""),
        ] {
            let found = match NameMatch::resolve(word, known()) {
                NameMatch::One(id) => id.to_owned(),
                NameMatch::Several(several) => format_candidates(&several),
                NameMatch::Nothing => String::new(),
            };
            assert_eq!(found, wanted, "{word}");
        }
        assert_eq!(NameMatch::resolve_exact("amy l", known()), NameMatch::Nothing);
        assert_eq!(NameMatch::resolve_exact("AMY LEE", known()), NameMatch::One("a1"));
    }

    #[test]
    fn long_lists_of_choices_are_cut() {
        let ids: Vec<String> = (10..32).map(|n| format!("x{n}")).collect();
        let known = ids.iter().map(|id| NameCandidate { id, name: None });
        let NameMatch::Several(several) = NameMatch::resolve("x", known) else {
            panic!("expected an ambiguous match");
        };
        let told = format_candidates(&several);
        assert!(told.ends_with("x19 and 12 more"), "{told}");
    }
}
