//! Tests of the encoding compatibility checks. They use JSON, which is self-describing like the production encoding.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;

use super::*;

fn listing<T: Serialize + DeserializeOwned + 'static>() -> Listing {
    let encode = |value: &T| serde_json::to_vec(value).expect("serialisable value");
    Listing::default().with_type("Top", encode, |bytes| serde_json::from_slice(bytes).ok())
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
fn new_field_in_positional_record_is_detected() {
    let encode = |value: &first::Inner| serde_json::to_vec(value).expect("serialisable value");
    let decode = |bytes: &[u8]| serde_json::from_slice(bytes).ok();
    // Its three fields plus the inner value of `Id` make four.
    drop(Listing::default().with_positional_type("Inner", 3, encode, decode));
}

#[test]
fn listing_covers_nested_fields_and_variants() {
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
        lines.iter().map(String::as_str).partition(|line| line.starts_with(SAMPLE_PREFIX));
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
fn incompatibility<A, B>() -> Option<String>
where
    A: Serialize + DeserializeOwned + 'static,
    B: Serialize + DeserializeOwned + 'static,
{
    let recorded = listing::<A>().lines();
    let current = listing::<B>();
    let compare = || current.compare(Path::new("level-1.txt"), &recorded);
    let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(compare));
    caught.err().and_then(|reason| reason.downcast::<String>().ok()).map(|reason| *reason)
}

#[test]
fn adding_a_field_with_a_default_is_compatible() {
    assert_eq!(incompatibility::<row::Recorded, row::Recorded>(), None);
    assert_eq!(incompatibility::<row::Recorded, row::WithDefault>(), None);
}

#[test]
fn other_schema_changes_are_rejected() {
    let cases = [
        (incompatibility::<row::Recorded, row::Longer>(), "cannot read"),
        (incompatibility::<row::Recorded, row::AlwaysWritten>(), "other bytes"),
        (incompatibility::<row::Recorded, row::Swapped>(), "other bytes"),
        (incompatibility::<row::Recorded, row::Renamed>(), "\"Row.to: u64\""),
        (incompatibility::<row::Recorded, row::Shorter>(), "\"Row.to: u64\""),
        (incompatibility::<row::Recorded, row::Retyped>(), "\"Row.to: u64\""),
        (incompatibility::<stage::Recorded, stage::Renamed>(), "Stage::Talking"),
    ];
    for (message, expected) in cases {
        let message = message.unwrap_or_else(|| panic!("not rejected: {expected}"));
        assert!(message.contains(expected), "{expected}: {message}");
    }
}

/// Listings up to `level`, with the lines of `recorded` in level 1.
fn listing_dir(recorded: &Listing, level: u32) -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("temporary directory");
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
        std::fs::write(file(dir.path(), level), format!("{HEADER}{added}")).expect("writable");
    }
    dir
}

fn additions() -> [(Listing, Listing, &'static str); 2] {
    [
        (listing::<stage::Recorded>(), listing::<stage::Longer>(), "Stage::Parked"),
        (listing::<row::Recorded>(), listing::<row::WithDefault>(), "Row.more"),
    ]
}

fn panic_message(check: impl FnOnce()) -> String {
    let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(check));
    *caught.expect_err("the check panics").downcast().expect("a message")
}

#[test]
fn sealed_listing_is_not_extended_in_record_mode() {
    for (before, after, name) in additions() {
        let dir = listing_dir(&before, 2);
        let message = panic_message(|| after.check_or_record(dir.path(), 2, true));
        assert!(message.contains(name) && message.contains("sealed"), "{message}");
        assert_eq!(read(&file(dir.path(), 2)), BTreeSet::new());
    }
}

#[test]
fn addition_fails_until_recorded_in_open_level() {
    let open = releases::sealed_level() + 1;
    for (before, after, name) in additions() {
        let dir = listing_dir(&before, open);
        assert!(panic_message(|| after.check_or_record(dir.path(), open, false)).contains(name));
        after.check_or_record(dir.path(), open, true);
        after.check_or_record(dir.path(), open, false);
        assert_eq!(recorded_levels(dir.path(), open).get(name), Some(&open));
    }
}

#[test]
#[should_panic(expected = "which of the two is absent")]
fn nested_option_is_rejected() {
    let _ = listing::<Option<Option<u64>>>();
}
