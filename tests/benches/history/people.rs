//! Callers and message text of the synthetic history, each a pure function of a contact's index.

use std::hash::{DefaultHasher, Hash, Hasher};

/// Calls per subject, spread over the latest period.
pub const CALLS_PER_SUBJECT: u64 = 3;
/// The number of data subjects who abandon their calls in the billing queue. They are the lowest-numbered ones.
pub const BILLING_ABANDONERS: u64 = 5;

const WORDS: &str = "the my order please delivery invoice refund when will arrive washing machine broken warranty \
    technician appointment tomorrow address changed payment failed cancel contract thanks replacement part model \
    我的订单 什么时候发货 洗衣机坏了 申请退款 保修期 上门维修";

/// A data subject that the benchmark searches for. Each has three calls and one chat.
#[derive(Clone, Copy)]
pub struct Subject(pub u64);

impl Subject {
    pub fn count(cdrs: u64) -> u64 {
        (cdrs / 30).min(500)
    }

    /// The subject that contact `n` belongs to, or `None` for an ordinary caller. Each subject gets `per_subject`
    /// contacts, spread evenly over the `total`.
    pub fn at(n: u64, total: u64, per_subject: u64, cdrs: u64) -> Option<Self> {
        let count = Self::count(cdrs);
        let stride = total / (count * per_subject);
        (n.is_multiple_of(stride) && n / stride < count * per_subject).then_some(Self(n / stride % count))
    }

    pub fn number(self) -> String {
        format!("+49160{}", self.digits())
    }

    /// Digits that occur in no other number, since other callers never have a 9 after the country code.
    pub fn digits(self) -> String {
        format!("5{:03}958", self.0)
    }

    /// A word that occurs only in this subject's chat.
    pub fn rare_word(self) -> String {
        let letters = [1, 26, 676].map(|unit| char::from(b'a' + (self.0 / unit % 26) as u8));
        format!("zyx{}q", String::from_iter(letters))
    }
}

/// A reproducible random number below `limit`.
pub fn random_below(key: impl Hash, limit: u64) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish() % limit
}

/// The number of an ordinary caller.
pub fn number(period: u8, caller: u64) -> String {
    format!("+491{period:02o}{:08o}", caller * 7_654_321 % (1 << 24))
}

/// A sentence with a skewed word distribution and a ticket number.
pub fn sentence(seed: u64, length: u64) -> String {
    let vocabulary: Vec<&str> = WORDS.split(' ').collect();
    let word = |index: u64| {
        vocabulary[random_below((index, seed, 0), 1 + random_below((seed, index), vocabulary.len() as u64)) as usize]
    };
    let words: Vec<&str> = (0..length).map(word).collect();
    format!("{}, ticket T{}.", words.join(" "), random_below(seed, 1_000_000))
}
