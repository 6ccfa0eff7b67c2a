//! Masks payment card data in transcripts: the card number, the expiry date and the security code.
//!
//! Expiry dates and security codes look like any other date or number, so they are detected by nearby cue phrases.
//! Ambiguous values are masked.

use std::collections::BTreeSet;
use std::ops::Range;

use super::phrase_match::{FILLERS, apply_masks, digit_runs, digits_in, fold, is_listed, tokens};
use super::{Speaker, Utterance};

// Phrases in these lists are separated by commas, and words by spaces. Each Chinese character counts as a word.
const CARD: &str = "card,cards,visa,mastercard,amex,american express,unionpay,卡,银 联,銀 聯,\
    karte,kreditkarte,kartennummer,kreditkartennummer,carte,tarjeta,cartão";
const CODE: &str = "security code,security number,security digits,card code,card verification,\
    cvv,cvc,cvn,ccv,csc,cv,c v v,c v c,安 全 码,安 全 碼,\
    prüfnummer,prüfziffer,kartenprüfnummer,kartenprüfziffer,sicherheitscode,cryptogramme,code de sécurité,\
    código de seguridad,codigo de seguridad,código de segurança,codigo de seguranca";
/// Phrases that indicate a security code only if a card is mentioned nearby.
const CODE_NEAR_CARD: &str = "verification code,verification number,the code,and code,digit code,cid,the back,\
    three digit,three digits,3 digit,3 digits,on the front,signature strip,背 面,三 位,3 位,验 证 码,驗 證 碼,校 验 码,\
    rückseite,der code,au dos,le code,reverso,el código,verso,o código";
const EXPIRY: &str = "expiry,expiration,expire,expires,expired,expiring,exp,valid thru,valid through,valid until,\
    valid till,valid to,good thru,good through,good until,end date,date on the card,date on your card,\
    有 效,到 期,过 期,過 期,失 效,gültig,gültigkeit,ablaufdatum,validité,valable,caducidad,caduca,vencimiento,vence,validade";
/// Things other than cards that have an expiry date.
const NOT_A_CARD: &str = "contract,warranty,guarantee,subscription,membership,policy,plan,offer,quote,trial,voucher,\
    coupon,passport,licence,license,lease,合 同,合 约,保 修,保 单,套 餐,会 员,优 惠,券,护 照,证,\
    vertrag,garantie,gutschein,contrat,contrato,garantía,garantia";
/// A number shortly after one of these is not card data.
const OTHER_TOPICS: &str = "order,delivery,appointment,invoice,total,born,birth,订 单,送 货,预 约,生 日,\
    bestellung,rechnung,commande,facture,pedido,factura,fatura";

const MONTHS: &str = "january february march april june july august september october november december \
    jan feb mar apr jun jul aug sep sept oct nov dec";
/// Words within a spoken expiry date.
const DATE_WORDS: &str = "slash stroke of the month year is 年 月 份 斜 杠";
/// Words that introduce a correction or a read-back of a number.
const REPEAT_WORDS: &str = "no not wait actually i mean meant make so that it s was did you say said have got just \
    to let me confirm repeat read back again thanks thank 不 错 了 应 该 您 你 说 我 确 认 重 复 一 下";

/// The minimum digits in a security code or expiry date.
const VALUE_DIGITS_MIN: usize = 3;
/// The maximum digits in an expiry date, as in `12/2029`.
const EXPIRY_DIGITS_MAX: usize = 6;
/// The maximum number of words between a question and its answer, which allows time to fetch the card.
const ANSWER_WORDS: usize = 40;
/// How many words away a mention of a card still counts as context: about a minute of speech.
const CONTEXT_WORDS: usize = 150;
/// The maximum number of words between two groups of a card number, including the other speaker's read-back.
const GROUP_GAP_WORDS: usize = 12;
/// How many words count as adjacent: the length of a short interjection, or the distance between a noun and its verb.
const NEAR_WORDS: usize = 4;

/// Masks runs of at least `digits_min` digits, and expiry dates and security codes; 0 masks nothing.
pub fn mask_card_data(utterances: &mut [Utterance], digits_min: usize) {
    if digits_min == 0 {
        return;
    }
    let mut masks = digit_runs(utterances, digits_min);
    let dialogue = Dialogue::new(utterances);
    let card_numbers = dialogue
        .numbers
        .iter()
        .filter(|number| number.words.iter().any(|at| masks.contains_key(&dialogue.words[*at].position())));
    for number in dialogue.card_data(card_numbers.collect(), digits_min) {
        let words = number.words.iter().map(|at| &dialogue.words[*at]);
        masks.extend(words.map(|word| (word.position(), (word.bytes.end, word.digits))));
    }
    apply_masks(masks, utterances);
}

struct Word {
    utterance: usize,
    bytes: Range<usize>,
    speaker: Speaker,
    text: String,
    /// The number of digits that the word represents; 2 for a month name.
    digits: usize,
}

impl Word {
    fn position(&self) -> (usize, usize) {
        (self.utterance, self.bytes.start)
    }

    fn is_filler(&self) -> bool {
        is_listed(FILLERS, &self.text) || is_listed(DATE_WORDS, &self.text)
    }
}

/// A number or date spoken by one speaker, as indexes into the dialogue's words. It may span utterances.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SpokenNumber {
    last: usize,
    first: usize,
    digits: usize,
    words: Vec<usize>,
}

/// The words of both speakers in order, and the numbers that they contain, sorted by their last word.
struct Dialogue {
    words: Vec<Word>,
    numbers: Vec<SpokenNumber>,
}

impl Dialogue {
    fn new(utterances: &[Utterance]) -> Self {
        let mut words: Vec<Word> = Vec::new();
        for (utterance, turn) in utterances.iter().enumerate() {
            for bytes in tokens(&turn.text) {
                let text: String = fold(&turn.text[bytes.clone()]).collect();
                let digits = match text.as_str() {
                    "cvv2" | "cvc2" | "cvn2" | "cv2" => 0,
                    month if is_listed(MONTHS, month) => 2,
                    other => digits_in(other),
                };
                // "May" is a month only before a year.
                if let Some(last) = words.last_mut()
                    && last.text == "may"
                    && (digits > 0 || text == "of")
                {
                    last.digits = 2;
                }
                words.push(Word { utterance, bytes, speaker: turn.speaker, text, digits });
            }
        }
        let mut numbers: Vec<_> =
            Speaker::ALL.into_iter().flat_map(|speaker| spoken_numbers(&words, speaker)).collect();
        numbers.retain(|number| number.digits >= VALUE_DIGITS_MIN);
        numbers.sort();
        Self { words, numbers }
    }

    /// Adds expiry dates, security codes and their repetitions to the card numbers.
    fn card_data<'d>(&'d self, mut found: BTreeSet<&'d SpokenNumber>, digits_min: usize) -> BTreeSet<&'d SpokenNumber> {
        let everywhere = |phrases: &'static str| self.find(phrases, 0..self.words.len());
        let mut mentions: BTreeSet<usize> = found.iter().map(|number| number.last).collect();
        mentions.extend(everywhere(CARD).chain(everywhere(CODE)).map(|cue| cue.start));
        let is_near_card = |cue: &Range<usize>| {
            let around = cue.start.saturating_sub(CONTEXT_WORDS)..cue.end + CONTEXT_WORDS;
            mentions.range(around).next().is_some()
        };
        found.extend(self.split_card_numbers(digits_min).filter(|group| is_near_card(&(group.first..group.last))));
        let mut expiries: BTreeSet<&SpokenNumber> = BTreeSet::new();
        for cue in everywhere(EXPIRY).filter(is_near_card) {
            let values = self.stated_before(&cue).into_iter().chain(self.answers(cue.end).next());
            expiries.extend(values.filter(|number| {
                let clause = cue.start.saturating_sub(NEAR_WORDS)..number.first.max(cue.end);
                let last = |phrases| self.find(phrases, clause.clone()).map(|at| at.start).max();
                last(CARD) >= last(NOT_A_CARD)
            }));
        }
        for cue in everywhere(CODE).chain(everywhere(CODE_NEAR_CARD).filter(is_near_card)) {
            found.extend(self.stated_before(&cue));
            // One question may ask for both the expiry date and the security code, so skip an answer that is only the
            // expiry date.
            found.extend(
                self.answers(cue.end).find(|number| number.digits > EXPIRY_DIGITS_MAX || !expiries.contains(number)),
            );
        }
        found.append(&mut expiries);
        for number in &self.numbers {
            if found.contains(number) {
                let later = self.numbers_from(number.last + 1, CONTEXT_WORDS);
                found.extend(later.filter(|later| self.repeats(number, later)));
            }
        }
        found
    }

    /// The groups of numbers that are dictated with words between them, as in "4111 1111, next is 1111 1111".
    fn split_card_numbers(&self, digits_min: usize) -> impl Iterator<Item = &SpokenNumber> {
        Speaker::ALL.into_iter().flat_map(move |speaker| {
            let own = Vec::from_iter(self.numbers.iter().filter(|number| self.words[number.first].speaker == speaker));
            let chains = own.chunk_by(|group, next| next.first - group.last <= GROUP_GAP_WORDS);
            let is_long = |chain: &&[&SpokenNumber]| {
                let digits = chain.iter().map(|group| group.digits);
                digits.filter(|digits| *digits < digits_min).sum::<usize>() >= digits_min
            };
            Vec::from_iter(chains.filter(is_long).flatten().copied())
        })
    }

    /// The occurrences of the phrases that start within a range of words. Digits may be attached, as in `CVV2`.
    fn find(&self, phrases: &'static str, starts: Range<usize>) -> impl Iterator<Item = Range<usize>> {
        phrases.split(',').flat_map(move |phrase| {
            let parts: Vec<&str> = phrase.split(' ').collect();
            starts.clone().filter_map(move |start| {
                let range = start..start + parts.len();
                let mut pairs = self.words.get(range.clone())?.iter().zip(&parts);
                let is_match = pairs
                    .all(|(word, part)| word.text == *part || word.text.trim_end_matches(char::is_numeric) == *part);
                is_match.then_some(range)
            })
        })
    }

    fn numbers_from(&self, start: usize, reach: usize) -> impl Iterator<Item = &SpokenNumber> {
        let earlier = self.numbers.partition_point(|number| number.last < start);
        self.numbers[earlier..].iter().take_while(move |number| number.first < start + reach)
    }

    /// The numbers that may answer a cue, up to a change of topic.
    fn answers(&self, cue_end: usize) -> impl Iterator<Item = &SpokenNumber> {
        self.numbers_from(cue_end - 1, ANSWER_WORDS).take_while(move |number| {
            let before = number.first.saturating_sub(NEAR_WORDS).max(cue_end)..number.first;
            let utterance = self.words[number.first].utterance;
            !self.find(OTHER_TOPICS, before).any(|topic| self.words[topic.start].utterance == utterance)
        })
    }

    /// The number spoken just before a cue, as in "737 is the security code" or "737 on the back".
    fn stated_before(&self, cue: &Range<usize>) -> Option<&SpokenNumber> {
        let mut near = self.numbers_from(cue.start.saturating_sub(NEAR_WORDS), NEAR_WORDS);
        near.find(|number| {
            number.last < cue.start
                && self.words[number.last].utterance == self.words[cue.start].utterance
                && is_listed("is on for that 是 月 到", &self.words[number.last + 1].text)
        })
    }

    /// True if `later` is a read-back or a correction of `number`.
    fn repeats(&self, number: &SpokenNumber, later: &SpokenNumber) -> bool {
        let text =
            |number: &SpokenNumber| -> String { number.words.iter().map(|at| self.words[*at].text.as_str()).collect() };
        let between = self.words.get(number.last + 1..later.first).unwrap_or_default();
        between.iter().all(|word| word.is_filler() || is_listed(REPEAT_WORDS, &word.text))
            || text(number).ends_with(&text(later))
    }
}

/// Groups a speaker's digit words into numbers. A number ends at that speaker's next ordinary word, or when the other
/// speaker says more than an interjection.
fn spoken_numbers(words: &[Word], speaker: Speaker) -> Vec<SpokenNumber> {
    let (mut numbers, mut open, mut interjected) = (Vec::new(), None, 0);
    for (at, word) in words.iter().enumerate() {
        let is_speaker = word.speaker == speaker;
        interjected = if is_speaker { 0 } else { interjected + 1 };
        if is_speaker && word.digits > 0 {
            let number = open.get_or_insert_with(|| SpokenNumber { last: at, first: at, digits: 0, words: Vec::new() });
            number.last = at;
            number.digits += word.digits;
            number.words.push(at);
        } else if interjected >= NEAR_WORDS || (is_speaker && !word.is_filler()) {
            numbers.extend(open.take());
        }
    }
    numbers.extend(open);
    numbers
}
