//! Privacy and access control tests that cover every declared table and API operation.
//!
//! `plant.txt` seeds data for three people through real routes and commands, tagged with unique marker strings that the
//! tests then search for. A test fails, naming the culprit, if the script leaves a table unseeded or `requests.txt`
//! yields no valid request for an operation.

mod bulk;
mod calls;
mod contract;
mod events;
mod expiry;
mod fixture;
mod gdpr;
mod operations;
mod periods;
mod portal;
mod replay;
pub(super) mod requests;
mod search;
mod snapshot;
mod sql;

/// A person whose data is seeded. Each has their own queues, agents and accounts.
struct Person {
    /// The prefix of their name, ID, address and every text they write.
    marker: &'static str,
    /// The prefix of staff-written texts that mention them. An erasure may keep these texts, with the person's name
    /// removed.
    mention: &'static str,
    number: &'static str,
    client: &'static str,
}

/// The data subject.
const SUBJECT: Person = Person { marker: "quill", mention: "aboutq", number: "+493099449944", client: "zeta" };
/// Another customer of the same client.
const THIRD_PARTY: Person = Person { marker: "tansy", mention: "aboutt", number: "+493077337733", client: "zeta" };
/// A different person who calls the second client from the data subject's number.
const SAME_NUMBER_CALLER: Person =
    Person { marker: "orrin", mention: "abouto", number: SUBJECT.number, client: "acme" };
const PEOPLE: [Person; 3] = [SUBJECT, THIRD_PARTY, SAME_NUMBER_CALLER];

impl Person {
    /// The digits common to every format of the number.
    fn subscriber_number(&self) -> &'static str {
        &self.number["+4930".len()..]
    }
}

fn data_file(name: &str) -> String {
    std::fs::read_to_string(format!("tests/markers/{name}")).expect("tests run in their crate's directory")
}

/// The lines of a data file, without comments.
fn statements(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Replaces each `<name>`.
fn expand(template: &str, lookup: impl Fn(&str) -> String) -> String {
    let mut parts = template.split('<');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('>').expect("a closing bracket");
        text.extend([&lookup(name), rest]);
    }
    text
}

#[track_caller]
fn assert_none(mut errors: Vec<String>) {
    errors.dedup();
    assert!(errors.is_empty(), "{} errors:\n{}", errors.len(), errors.join("\n"));
}
