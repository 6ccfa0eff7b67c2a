//! Resolves user input to an object by id, name or prefix. Every list and command that takes a name uses these rules.

/// Maximum number of ambiguous matches to list; the rest are only counted.
const LISTED_MAX: usize = 10;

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
    Unique(&'a str),
    /// Several equally good matches.
    Ambiguous(Vec<NameCandidate<'a>>),
    /// No match.
    NotFound,
}

/// Match quality, from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum MatchRank {
    /// A prefix of the id, the name or a word in the name.
    Prefix,
    /// The whole id or name, ignoring case.
    Full,
    /// Exactly the id.
    Id,
}

impl NameCandidate<'_> {
    fn rank(&self, query: &str, lower: &str) -> Option<MatchRank> {
        if self.id == query {
            return Some(MatchRank::Id);
        }
        let texts = [Some(self.id), self.name];
        let texts = texts.into_iter().flatten().map(|text| text.trim().to_lowercase());
        texts.filter_map(|text| rank_text(&text, lower)).max()
    }

    /// The label in a list of ambiguous matches.
    fn label(&self) -> String {
        match self.name {
            Some(name) => format!("{name} ({})", self.id),
            None => self.id.to_owned(),
        }
    }
}

fn rank_text(text: &str, query: &str) -> Option<MatchRank> {
    if text == query {
        return Some(MatchRank::Full);
    }
    let is_digit = |ch: Option<char>| ch.is_some_and(|c| c.is_ascii_digit());
    let has_prefix = |part: &str| {
        // A prefix must not split a number: a1 does not match a17.
        let rest = part.strip_prefix(query);
        rest.is_some_and(|rest| !(is_digit(query.chars().next_back()) && is_digit(rest.chars().next())))
    };
    // Chinese names have no space between family name and given name.
    let is_substring = || !query.is_ascii() && text.contains(query);
    let is_match = has_prefix(text) || text.split_whitespace().any(has_prefix) || is_substring();
    is_match.then_some(MatchRank::Prefix)
}

impl<'a> NameMatch<'a> {
    /// Resolves `query` among `candidates`. Only the best-ranked matches count.
    pub fn resolve(query: &str, candidates: impl Iterator<Item = NameCandidate<'a>>) -> Self {
        Self::best_match(candidates, query, MatchRank::Prefix)
    }

    /// Like [`Self::resolve`], but without prefix matching: for writes, or when `candidates` is incomplete.
    pub fn resolve_exact(query: &str, candidates: impl Iterator<Item = NameCandidate<'a>>) -> Self {
        Self::best_match(candidates, query, MatchRank::Full)
    }

    fn best_match(candidates: impl Iterator<Item = NameCandidate<'a>>, query: &str, min: MatchRank) -> Self {
        let (query, lower) = (query.trim(), query.trim().to_lowercase());
        if query.is_empty() {
            return Self::NotFound;
        }
        let mut best = min;
        let mut found: Vec<NameCandidate<'a>> = Vec::new();
        for candidate in candidates {
            let Some(rank) = candidate.rank(query, &lower).filter(|rank| *rank >= best) else {
                continue;
            };
            if rank > best {
                best = rank;
                found.clear();
            }
            if !found.iter().any(|other| other.id == candidate.id) {
                found.push(candidate);
            }
        }
        match found.as_slice() {
            [] => Self::NotFound,
            [candidate] => Self::Unique(candidate.id),
            _ => Self::Ambiguous(found),
        }
    }
}

/// Lists ambiguous matches for the user to choose from.
pub fn format_candidates(matches: &[NameCandidate<'_>]) -> String {
    let labels = matches.iter().take(LISTED_MAX).map(NameCandidate::label);
    let labels: Vec<String> = labels.collect();
    match matches.len().saturating_sub(LISTED_MAX) {
        0 => labels.join(", "),
        more => format!("{} and {more} more", labels.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_by_id_name_or_prefix() {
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
        let candidates = || staff.iter().map(|(id, name)| NameCandidate { id, name: *name });
        for (query, expected) in [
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
            let found = match NameMatch::resolve(query, candidates()) {
                NameMatch::Unique(id) => id.to_owned(),
                NameMatch::Ambiguous(matches) => format_candidates(&matches),
                NameMatch::NotFound => String::new(),
            };
            assert_eq!(found, expected, "{query}");
        }
        assert_eq!(NameMatch::resolve_exact("amy l", candidates()), NameMatch::NotFound);
        assert_eq!(NameMatch::resolve_exact("AMY LEE", candidates()), NameMatch::Unique("a1"));
    }

    #[test]
    fn long_candidate_list_is_truncated() {
        let ids: Vec<String> = (10..32).map(|n| format!("x{n}")).collect();
        let candidates = ids.iter().map(|id| NameCandidate { id, name: None });
        let NameMatch::Ambiguous(matches) = NameMatch::resolve("x", candidates) else {
            panic!("expected an ambiguous match");
        };
        let text = format_candidates(&matches);
        assert!(text.ends_with("x19 and 12 more"), "{text}");
    }
}
