//! Parses numbers and monetary amounts in common human and spreadsheet formats.

const MINUS: [char; 5] = ['-', '\u{2212}', '\u{2013}', '\u{2014}', '\u{ff0d}'];
const SYMBOLS: &str = "$€£¥￥₹₽₩₺₪₫₴₦₱฿";

/// Currency codes and abbreviations. Any other word beside an amount might be a multiplier, such as `k` or `Mio`.
const CURRENCIES: &str = "aed ars aud bdt bgn brl cad chf clp cny cop czk dkk egp eur gbp hkd huf idr ils inr isk jpy kes krw \
    kwd kzt lkr mad mxn myr ngn nok nzd pen php pkr pln qar ron rsd rub sar sek sgd thb try twd uah usd uyu vnd zar \
    euro euros dollar dollars rmb yuan 元 円 원 fr sfr kr zł kč ft lei лв руб грн tl r rs rp rm";

/// A number such as `1,299.90`, `1 299,9` or `1,00,000`, with `mark` as its decimal mark, in canonical form.
pub fn parse(text: &str, mark: char) -> Option<String> {
    let (sign, text) = match text.strip_prefix(MINUS) {
        Some(text) => ("-", text),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let text = text.trim();
    if let Some((mantissa, exponent)) = text.split_once(['e', 'E']) {
        return Some(format!("{sign}{}", scientific(&mantissa.replace(mark, "."), exponent.parse().ok()?)?));
    }
    let (whole, fraction) = text.split_once(mark).unwrap_or((text, ""));
    let mut groups = whole.split(|char: char| char.is_whitespace() || ".,'’".contains(char));
    let digits: String = groups.clone().collect();
    let first = groups.next()?;
    // India groups by two before the last three digits.
    let is_grouped = groups.next_back().is_none_or(|last| {
        last.len() == 3
            && (1..=3).contains(&first.len())
            && !first.starts_with('0')
            && groups.all(|group| matches!(group.len(), 2 | 3))
    });
    let mut all_digits = digits.bytes().chain(fraction.bytes()).peekable();
    if !is_grouped || all_digits.peek().is_none() || !all_digits.all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let point = if fraction.is_empty() { "" } else { "." };
    Some(canonical(&format!("{sign}{digits:0>1}{point}{fraction}")))
}

/// Expands scientific notation. `None` if the mantissa lacks some of the integer digits, as in `1.38E+10`, because a
/// spreadsheet has rounded that value.
fn scientific(mantissa: &str, exponent: i8) -> Option<String> {
    let decimals = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let decimals = decimals.checked_add_signed(-isize::from(exponent)).filter(|decimals| *decimals <= 15)?;
    let value: f64 = format!("{mantissa}e{exponent}").parse().ok()?;
    value.is_sign_positive().then(|| canonical(&format!("{value:.decimals$}")))
}

/// Like [`parse`], for an amount with an optional currency, such as `€ 12,-` or `(12.50 USD)`.
pub fn amount(text: &str, mark: char) -> Option<String> {
    let is_digit = |char: char| char.is_ascii_digit();
    let (first, last) = (text.find(is_digit)?, text.rfind(is_digit)?);
    let (before, after) = (&text[..first], &text[last + 1..]);
    let is_currency = |text: &str| {
        let is_ignored = |char: char| char.is_whitespace() || MINUS.contains(&char) || "+().,".contains(char);
        let word = text.replace(is_ignored, "").to_lowercase();
        let is_dollar =
            ["us$", "a$", "au$", "ar$", "c$", "ca$", "hk$", "mx$", "nt$", "nz$", "s$", "cn¥"].contains(&word.as_str());
        let word = word.replace(|char| SYMBOLS.contains(char), "");
        is_dollar || word.is_empty() || CURRENCIES.split(' ').any(|known| known == word)
    };
    if !is_currency(before) || !is_currency(after) {
        return None;
    }
    // Accounting notation writes debits as `(12)` or `12-`. In `12,-` the dash stands for the cents.
    let is_negative = before.contains(MINUS)
        || (before.contains('(') && after.contains(')'))
        || (after.contains(MINUS) && !after.starts_with(['.', ',']));
    let sign = if is_negative { "-" } else { "" };
    // `.50 €` starts with its fraction, and `Fr. 50` does not.
    let is_fraction = before.ends_with(['.', ',']) && !before.contains(char::is_alphabetic);
    parse(&format!("{sign}{}", &text[first - usize::from(is_fraction)..=last]), mark)
}

/// Appends a zero after exactly three decimals, so that the point cannot be mistaken for a thousands separator: `1.234`
/// becomes `1.2340`.
pub fn canonical(number: &str) -> String {
    match number.split_once('.') {
        Some((_, fraction)) if fraction.len() == 3 => format!("{number}0"),
        _ => number.to_owned(),
    }
}
