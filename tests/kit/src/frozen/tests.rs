//! These tests use JSON, which is also self-describing.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;

use super::*;

fn listing<T: Serialize + DeserializeOwned + 'static>() -> Listing {
    let encode = |value: &T| serde_json::to_vec(value).expect("serialisable value");
    Listing::default().of("Top", encode, |bytes| serde_json::from_slice(bytes).ok())
}

mod first {
    use super::*;

    #[derive(Serialize, Deserialize)]
    pub enum Top {
        Nothing,
        One(Inner),
        Many { at: IpAddr, of: BTreeMap<u8, Deep> },
    }

    #[derive(Serialize, Deserialize)]
    pub struct Inner {
        pub id: Id,
        pub hash: [u8; 4],
        pub name: Option<String>,
    }

    #[derive(Serialize, Deserialize)]
    pub struct Id(pub u64);

    #[derive(Serialize, Deserialize)]
    pub enum Deep {
        Leaf(bool),
        Nested(Vec<Deep>),
        Pair(i64, char),
    }
}

#[test]
#[should_panic(expected = "older versions cannot skip a new field")]
fn new_field_of_a_record_without_names_is_noticed() {
    let encode = |value: &first::Inner| serde_json::to_vec(value).expect("serialisable value");
    let decode = |bytes: &[u8]| serde_json::from_slice(bytes).ok();
    // Its three fields plus the inner value of `Id` make four.
    drop(Listing::default().in_order("Inner", 3, encode, decode));
}

#[test]
fn every_field_and_variant_at_any_depth_is_described() {
    let expected = "\
Deep::Leaf(bool)
Deep::Nested([Deep])
Deep::Pair(i64, char)
Id(u64)
Inner.hash: [u8; 4]
Inner.id: Id
Inner.name: String?
IpAddr::V4([u8; 4])
IpAddr::V6([u8; 16])
Top::Many.at: IpAddr
Top::Many.of: {u8: Deep}
Top::Nothing
Top::One(Inner)";
    let lines = listing::<first::Top>().lines();
    let (bytes, shapes): (Vec<&str>, Vec<&str>) =
        lines.iter().map(String::as_str).partition(|line| line.starts_with(BYTES));
    assert_eq!(shapes.join("\n"), expected);
    let variants = bytes.iter().filter_map(|line| line.split(' ').nth(1));
    let variants: Vec<&str> = variants.collect();
    assert_eq!(variants, ["Top::Many", "Top::Nothing", "Top::One"]);
}

/// A baseline row type and several modified versions of it.
mod row {
    use super::*;

    macro_rules! row {
        ($($name:ident { $($(#[$note:meta])* $field:ident: $type:ty,)* })*) => { $(
            #[derive(Serialize, Deserialize)]
            #[serde(rename = "Row")]
            pub struct $name {
                $($(#[$note])* pub $field: $type,)*
            }
        )* };
    }

    row! {
        Recorded { from: u64, to: u64, }
        Swapped { to: u64, from: u64, }
        Renamed { from: u64, until: u64, }
        Shorter { from: u64, }
        Retyped { from: u64, to: String, }
        Longer { from: u64, to: u64, more: bool, }
        AlwaysWritten { from: u64, to: u64, #[serde(default)] more: bool, }
        WithDefault {
            from: u64,
            to: u64,
            #[serde(default, skip_serializing_if = "is_false")]
            more: bool,
        }
    }

    fn is_false(value: &bool) -> bool {
        !value
    }
}

mod stage {
    use super::*;

    #[derive(Serialize, Deserialize)]
    #[serde(rename = "Stage")]
    pub enum Recorded {
        Ringing,
        Talking { since: u64 },
    }

    #[derive(Serialize, Deserialize)]
    #[serde(rename = "Stage")]
    pub enum Renamed {
        Ringing,
        Bridged { since: u64 },
    }

    #[derive(Serialize, Deserialize)]
    #[serde(rename = "Stage")]
    pub enum Longer {
        Parked,
        Ringing,
        Talking { since: u64 },
    }
}

/// The panic message, if any, from comparing `B` against a listing recorded from `A`.
fn complaint<A, B>() -> Option<String>
where
    A: Serialize + DeserializeOwned + 'static,
    B: Serialize + DeserializeOwned + 'static,
{
    let kept = listing::<A>().lines();
    let now = listing::<B>();
    let compare = || now.compare(Path::new("level-1.txt"), &kept);
    let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(compare));
    caught.err().and_then(|why| why.downcast::<String>().ok()).map(|why| *why)
}

#[test]
fn a_field_may_be_added_with_a_default() {
    assert_eq!(complaint::<row::Recorded, row::Recorded>(), None);
    assert_eq!(complaint::<row::Recorded, row::WithDefault>(), None);
}

#[test]
fn every_other_change_of_a_record_is_refused() {
    let complaints = [
        (complaint::<row::Recorded, row::Longer>(), "cannot read"),
        (complaint::<row::Recorded, row::AlwaysWritten>(), "other bytes"),
        (complaint::<row::Recorded, row::Swapped>(), "other bytes"),
        (complaint::<row::Recorded, row::Renamed>(), "\"Row.to: u64\""),
        (complaint::<row::Recorded, row::Shorter>(), "\"Row.to: u64\""),
        (complaint::<row::Recorded, row::Retyped>(), "\"Row.to: u64\""),
        (complaint::<stage::Recorded, stage::Renamed>(), "Stage::Talking"),
    ];
    for (complaint, part) in complaints {
        let complaint = complaint.unwrap_or_else(|| panic!("not rejected: {part}"));
        assert!(complaint.contains(part), "{part}: {complaint}");
    }
}

/// Listings up to `level`, with the lines of `recorded` in level 1.
fn folder(recorded: &Listing, level: u32) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("temporary directory");
    let lines: String = recorded
        .lines()
        .iter()
        .map(|line| {
            format!(
                "
{line}"
            )
        })
        .collect();
    for level in 1..=level {
        let added = if level == 1 { lines.as_str() } else { "" };
        std::fs::write(file(folder.path(), level), format!("{PROGRAM}{added}")).expect("writable");
    }
    folder
}

fn additions() -> [(Listing, Listing, &'static str); 2] {
    [
        (listing::<stage::Recorded>(), listing::<stage::Longer>(), "Stage::Parked"),
        (listing::<row::Recorded>(), listing::<row::WithDefault>(), "Row.more"),
    ]
}

fn failure(check: impl FnOnce()) -> String {
    let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(check));
    *caught.expect_err("the check panics").downcast().expect("a message")
}

#[test]
fn recording_cannot_extend_a_sealed_level() {
    for (before, now, name) in additions() {
        let folder = folder(&before, 2);
        let message = failure(|| now.check_or_record(folder.path(), 2, true));
        assert!(message.contains(name) && message.contains("sealed"), "{message}");
        assert_eq!(read(&file(folder.path(), 2)), BTreeSet::new());
    }
}

#[test]
fn an_addition_fails_until_it_is_recorded_in_the_open_level() {
    let open = releases::sealed_level() + 1;
    for (before, now, name) in additions() {
        let folder = folder(&before, open);
        assert!(failure(|| now.check_or_record(folder.path(), open, false)).contains(name));
        now.check_or_record(folder.path(), open, true);
        now.check_or_record(folder.path(), open, false);
        assert_eq!(recorded_levels(folder.path(), open).get(name), Some(&open));
    }
}

#[test]
#[should_panic(expected = "which of the two is absent")]
fn an_option_of_an_option_is_refused() {
    let _ = listing::<Option<Option<u64>>>();
}
