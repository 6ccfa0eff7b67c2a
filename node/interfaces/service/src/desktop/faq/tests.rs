//! FAQ search across scripts, and at scale.

use std::time::Instant;

use super::*;

fn entry(question: &str, answer: &str, keywords: &[&str]) -> FaqEntry {
    FaqEntry {
        client: None,
        question: question.to_owned(),
        answer: answer.to_owned(),
        keywords: keywords.iter().map(|word| (*word).to_owned()).collect(),
    }
}

#[test]
fn best_match_ranks_first_in_every_script() {
    let entries = [
        entry("How long is the guarantee?", "Two years.", &["warranty"]),
        entry("Where is my parcel?", "See the guarantee card.", &["delivery"]),
        entry("保修期多长？", "两年。", &["质保"]),
        entry("怎么退货？", "七天之内可以退货，保修卡不用寄。", &[]),
        entry("Wie lange dauert die Lieferung?", "Drei Tage.", &["Öffnung"]),
        entry("Is 5G there?", "Yes, with the router R2-D2.", &[]),
    ];
    let index = FaqIndex::new(entries.to_vec());
    let first = |question: &str| {
        let found = index.find(question, 3);
        found.first().map(|entry| entry.question.clone()).unwrap_or_default()
    };
    for (question, expected) in [
        ("guarantee", 0),
        ("WARRANTY please", 0),
        ("arrant", 0),
        ("parcel delivery", 1),
        ("我想知道保修期有多长", 2),
        ("退货", 3),
        ("寄", 3),
        ("öffnung", 4),
        ("5g", 5),
        ("d2", 5),
    ] {
        assert_eq!(first(question), entries[expected].question, "{question}");
    }
    assert!(index.find("zebra", 3).is_empty());
    assert!(index.find("g", 3).is_empty(), "short terms match only whole words");
    assert_eq!(index.find(" ?! ", 2).len(), 2, "an empty query returns the first entries");
}

#[test]
fn query_and_word_lengths_are_bounded() {
    let long = "保修期有多长".repeat(10_000);
    assert!(query_terms(&long).len() <= QUERY_TERMS_MAX);
    let words: String = (0..1_000).map(|n| format!("word{n} ")).collect();
    assert_eq!(query_terms(&words).len(), QUERY_TERMS_MAX);
    let long_word = "a".repeat(100_000);
    let index = FaqIndex::new(vec![entry(&long_word, &long_word, &[])]);
    assert_eq!(index.suffixes.len(), WORD_CHARS_MAX);
    assert_eq!(index.find(&long_word, 1).len(), 1);
}

#[test]
#[ignore = "make test-long PART=crates"]
fn search_scales_to_ten_thousand_entries() {
    let words = ["guarantee", "dryer", "delivery", "filter", "door", "noise"];
    let entries = (0..10_000).map(|n| {
        let word = |step: usize| words[n / step % words.len()];
        let question = format!("What about the {} of model {n}?", word(1));
        let answer = format!("The {} and the {} of {n}. ", word(6), word(36)).repeat(8);
        entry(&question, &answer, &[word(216), "保修期有多长"])
    });
    let started = Instant::now();
    let index = FaqIndex::new(entries.collect());
    println!("indexed in {:?}", started.elapsed());
    for (question, expected) in [("the noise of the dryer 77", 10), ("保修期", 10), ("ee", 0)] {
        let started = Instant::now();
        let found = index.find(question, 10).len();
        let elapsed = started.elapsed();
        println!("{question}: {found} in {elapsed:?}");
        assert_eq!(found, expected, "{question}");
    }
}
