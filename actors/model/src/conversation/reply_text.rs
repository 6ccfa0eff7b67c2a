//! Splits a plain-text reply into new text, signature and quotation.
//!
//! A reply is closed automatically if its new text is only a survey score or an opt-out keyword. Ambiguous lines
//! therefore count as new text, so that an agent sees them. `apply` depends on the result, so any change to these rules
//! needs a new feature level.

/// Mail clients wrap an attribution over at most this many lines.
const ATTRIBUTION_LINES: usize = 3;
/// The maximum number of lines in a signature.
const SIGNATURE_LINES: usize = 12;
/// The maximum length of a signature line.
const SIGNATURE_LINE_BYTES: usize = 120;

const ATTRIBUTION_STARTS: &str = "on |am |le |el |op |il |在";
const ATTRIBUTION_VERBS: &str = "wrote|schrieb|a écrit|escribió|schreef|ha scritto|写道|寫道";
const SEPARATORS: &str = "original message|original|replied message|ursprüngliche nachricht|\
    original-nachricht|originalnachricht|message d'origine|mensaje original|原始邮件|原始郵件|回复的原邮件";
const FORWARD_MARKS: &str = "forwarded message|weitergeleitete|转发";
const FROM_FIELDS: &str = "from|von|de|发件人|寄件者";
const OTHER_FIELDS: &str = "sent|date|to|cc|subject|gesendet|datum|an|betreff|envoyé|à|objet|\
    enviado|para|asunto|发送时间|日期|时间|收件人|抄送|主题|寄件日期|收件者|主旨";
/// A mail app's signature consists of these words and model numbers.
const APP_WORDS: &str = "sent|from|my|get|for|with|on|via|the|von|meinem|meiner|gesendet|mit|der|\
    für|diese|nachricht|wurde|herunterladen|envoyé|de|mon|enviado|desde|mi|app|secure|email|\
    device|gerät|mobiltelefon|yahoo|proton|gmx|web|google|verizon|pro";
const APP_NAMES: &str = "iphone|ipad|android|ios|outlook|samsung|galaxy|huawei|xiaomi|pixel|\
    blackberry|smartphone|phone|mobile|tablet|mail|gmail|windows|mac";
const CHINESE_APP_STARTS: &str = "发自|来自|获取|从我的|從我的";
const CHINESE_APP_ENDS: &str = "iphone|ipad|ios|android|手机|邮箱|邮箱大师|企业微信|发送|傳送";
const CLOSINGS: &str = "regards|best regards|kind regards|warm regards|best|best wishes|sincerely|\
    yours sincerely|cheers|thanks|thank you|many thanks|mit freundlichen grüßen|\
    mit freundlichen grüssen|freundliche grüße|viele grüße|beste grüße|liebe grüße|grüße|gruß|\
    mfg|vg|lg|danke|vielen dank|cordialement|saludos|谢谢|此致|敬礼|此致敬礼|祝好|顺祝商祺";
/// The lower-case words of names and job titles.
const PARTICLES: &str = "of|and|for|von|van|de|der|und";
/// Words that mark a line as a request rather than part of a signature, even if it is capitalised like a name.
const REQUEST_WORDS: &str = "ps|please|pls|i|me|my|not|no|but|cancel|refund|urgent|help|call|\
    order|bitte|ich|nicht|aber|kündigung";
const CHINESE_REQUESTS: &str = "请|我|不|没|未|退|取消|但|了|吗|坏|投诉";

/// The parts of a reply, each trimmed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplyText {
    /// The sender's own text, including answers between and below quoted lines.
    pub new_text: String,
    /// The closing and signature.
    pub signature: String,
    /// Quoted lines, with their attribution or header block.
    pub quotation: String,
}

impl ReplyText {
    /// The new text with its signature.
    pub fn without_quotation(&self) -> String {
        format!("{}\n\n{}", self.new_text, self.signature).trim().to_owned()
    }
}

/// Splits a text, in linear time.
pub fn split(text: &str) -> ReplyText {
    let lines: Vec<&str> = text.lines().collect();
    let (mut unquoted, mut quoted) = (Vec::<&str>::new(), Vec::<&str>::new());
    let (mut rest, mut is_forwarded) = (lines.as_slice(), false);
    while let Some((line, following)) = rest.split_first() {
        // Forwarded content is new to the recipient, so it is not a quotation.
        is_forwarded |= is_forward_mark(line);
        let count = if is_forwarded { 0 } else { quoted_lines(rest) };
        if count == 0 {
            unquoted.push(line);
            rest = following;
        } else {
            let (quotation, after) = rest.split_at(count);
            quoted.extend(quotation);
            rest = after;
        }
    }
    // Outlook draws a rule above its header block.
    while unquoted.last().is_some_and(|line| is_rule(line)) {
        unquoted.pop();
    }
    let (new_text, signature) = unquoted.split_at(signature_start(&unquoted));
    let join = |lines: &[&str]| lines.join("\n").trim().to_owned();
    ReplyText { new_text: join(new_text), signature: join(signature), quotation: join(&quoted) }
}

/// True for a line such as "Kind regards,".
pub(crate) fn is_closing(line: &str) -> bool {
    is_one_of(line, CLOSINGS)
}

/// True if the text is one of the `|`-separated phrases, apart from case and surrounding punctuation.
pub fn is_one_of(text: &str, phrases: &str) -> bool {
    let text = text.trim_matches(|c: char| !c.is_alphanumeric()).to_lowercase();
    !text.is_empty() && phrases.split('|').any(|phrase| phrase == text)
}

fn contains_any(text: &str, phrases: &str) -> bool {
    let text = text.to_lowercase();
    phrases.split('|').any(|phrase| text.contains(phrase))
}

fn starts_with_any(text: &str, phrases: &str) -> bool {
    let text = text.trim().to_lowercase();
    phrases.split('|').any(|phrase| text.starts_with(phrase))
}

fn is_quoted(line: &str) -> bool {
    line.trim_start().starts_with('>')
}

fn is_rule(line: &str) -> bool {
    line.trim().chars().all(|c| matches!(c, '_' | '-'))
}

fn is_forward_mark(line: &str) -> bool {
    (line.starts_with("--") || line.ends_with([':', '：'])) && !is_quoted(line) && contains_any(line, FORWARD_MARKS)
}

/// How many of the leading lines are quotation.
fn quoted_lines(lines: &[&str]) -> usize {
    let first = lines.first().map_or("", |line| line.trim());
    if first.is_empty() || is_quoted(first) {
        return usize::from(!first.is_empty());
    }
    if first.starts_with("--") && is_one_of(first, SEPARATORS) || is_header_block(lines) {
        return unmarked_lines(lines, 1);
    }
    let Some(count) = attribution_lines(lines) else {
        return 0;
    };
    let has_address = lines.iter().take(count).any(|line| line.contains('@'));
    match next_is_quoted(lines, count) {
        true => count,
        false if has_address => unmarked_lines(lines, count),
        false => 0,
    }
}

fn next_is_quoted(lines: &[&str], skipped: usize) -> bool {
    let next = lines.iter().skip(skipped).find(|line| !line.trim().is_empty());
    next.is_some_and(|line| is_quoted(line))
}

/// The length in lines of a quotation that is not marked with `>`. It extends to the last `[ref:…]` line, which ends
/// each of our messages, or else to the end of the text.
fn unmarked_lines(lines: &[&str], heading: usize) -> usize {
    if next_is_quoted(lines, heading) {
        return heading;
    }
    let Some(last) = lines.iter().rposition(|line| line.contains("[ref:")) else {
        return lines.len();
    };
    last + 1
}

fn is_header_block(lines: &[&str]) -> bool {
    let is_field =
        |line: &str, names: &str| line.split_once([':', '：']).is_some_and(|(name, _)| is_one_of(name, names));
    lines.first().is_some_and(|line| is_field(line, FROM_FIELDS))
        && lines.iter().skip(1).take(6).filter(|line| is_field(line, OTHER_FIELDS)).count() >= 2
}

/// The length of a leading "On DATE, NAME wrote:".
fn attribution_lines(lines: &[&str]) -> Option<usize> {
    let mut head = lines.iter().take(ATTRIBUTION_LINES).map(|line| line.trim()).take_while(|line| !line.is_empty());
    let count = head.position(|line| line.ends_with([':', '：']))? + 1;
    let (first, wrapped) = lines.get(..count)?.split_first()?;
    let starts = |line: &str| starts_with_any(line, ATTRIBUTION_STARTS) && line.contains(char::is_numeric);
    // The sender's last line may directly precede an attribution.
    let is_complete =
        wrapped.is_empty() || (starts(first) || first.contains('<')) && !wrapped.iter().any(|line| starts(line));
    let text = lines.get(..count)?.join(" ");
    let is_attribution = contains_any(&text, ATTRIBUTION_VERBS)
        || text.contains('@') && text.contains('<') && text.contains(char::is_numeric) && next_is_quoted(lines, count);
    (is_complete && is_attribution).then_some(count)
}

/// The first line of the signature; the number of lines if there is none.
fn signature_start(lines: &[&str]) -> usize {
    let non_empty = lines.iter().map(|line| line.trim()).enumerate().filter(|(_, line)| !line.is_empty());
    let first = non_empty.clone().next().map(|(at, _)| at);
    let (mut start, mut is_contact_block) = (lines.len(), true);
    for (at, line) in non_empty.rev().take(SIGNATURE_LINES) {
        if line.len() > SIGNATURE_LINE_BYTES {
            break;
        }
        let starts_signature = is_app_signature(line) || is_closing(line) && Some(at) != first;
        if line == "--" || starts_signature && is_contact_block {
            (start, is_contact_block) = (at, true);
        } else if is_request(line) {
            break;
        } else {
            is_contact_block &= is_contact_line(line);
        }
    }
    start
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty())
}

fn is_app_signature(line: &str) -> bool {
    // Outlook appends a link to its download page.
    let line = line.split("<http").next().unwrap_or(line).trim().to_lowercase();
    if starts_with_any(&line, CHINESE_APP_STARTS) {
        return !line.contains(['，', '。']) && CHINESE_APP_ENDS.split('|').any(|end| line.ends_with(end));
    }
    let is_known =
        |word: &str| is_one_of(word, APP_WORDS) || is_one_of(word, APP_NAMES) || word.contains(char::is_numeric);
    words(&line).count() >= 3
        && !line.starts_with(char::is_numeric)
        && words(&line).all(is_known)
        && words(&line).any(|word| is_one_of(word, APP_NAMES))
}

fn is_request(line: &str) -> bool {
    line.ends_with(['?', '？', '!', '！', '。'])
        || line.ends_with('.') && !is_contact_line(line)
        || starts_with_any(line, "p.s")
        || contains_any(line, CHINESE_REQUESTS)
        || line.split_whitespace().any(|word| is_one_of(word, REQUEST_WORDS))
}

/// A name, job title, company, address or number.
fn is_contact_line(line: &str) -> bool {
    let is_prose = |word: &str| match word.starts_with(char::is_lowercase) {
        true => !word.contains(['@', ':']) && !word.starts_with("www.") && !is_one_of(word, PARTICLES),
        // Chinese has no capitals, so only length distinguishes a name from a sentence.
        false => word.chars().filter(|c| ('一'..='鿿').contains(c)).count() > 3 && !contains_any(word, "公司|经理|："),
    };
    !line.split_whitespace().any(is_prose)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_and_quotations_are_not_new_text() {
        for rest in [
            "Sent from my iPhone",
            "Get Outlook for iOS<https://app.example/get>",
            "Von meinem iPhone gesendet\n\n> Am 3.1.2027 schrieb Acme:\n> Rate us",
            "发自我的iPhone\n\n在 2027年1月3日，Acme <a@acme.example> 写道：\n\nRate us",
            "-- \nAnna Berg\nhead gardener",
            "Mit freundlichen Grüßen\nAnna von Berg\nBerg GmbH\nTel. +49 30 1234\nanna@berg.example",
            "谢谢\n李明\n\n------ 原始邮件 ------\n发件人: Acme\nRate us",
            "________\nFrom: Acme\nSent: Sunday\nTo: Anna\n\nRate us\n\n[ref:x]",
            "Von: Acme\nGesendet: Sonntag\nAn: Anna\n\nRate us",
            "On Sun, 3 Jan 2027 at 10:00, Acme <\na@acme.example> wrote:\n\n> Rate us",
            "Am 03.01.2027 um 10:00 schrieb Acme\n<a@acme.example>:\n> Rate us",
            "Acme <a@acme.example> 于2027年1月3日\n写道：\n> Rate us",
        ] {
            for gap in ["\n", "\r\n\r\n"] {
                assert_eq!(split(&format!("5{gap}{rest}")).new_text, "5", "{rest}");
            }
        }
    }

    #[test]
    fn request_is_new_text_in_any_position() {
        for text in [
            "5\nThanks\nAnna\nthe refund is missing",
            "5\n-- \nAnna\nPS: refund",
            "5\nSent from my iPhone, which needs a refund",
            "5\nOn 3 Jan, Acme wrote:\n> Rate us\nrefund",
            "5\nOn 2 Jan you promised a refund\nOn 3 Jan, Acme wrote:\n> Rate us",
            "5\nAbout the refund:\n> Rate us",
            "5\nYour colleague wrote:\nrefund",
            "5\nFrom: Acme\nSent: Sunday\nTo: Anna\n\nRate us\n[ref:x]\nrefund",
            "5\n---- Forwarded message ----\nFrom: Bank\nDate: Sunday\nTo: Anna\n\nrefund",
        ] {
            assert!(split(text).new_text.contains("refund"), "{text}");
        }
    }
}
