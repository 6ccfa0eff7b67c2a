//! Sanitises HTML and derives its plain text, in one pass over the tokens.
//!
//! No input is copied as markup. The output has only allowlisted tags, escaped text and checked links, so it runs
//! nothing and loads nothing.

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

use super::mime::Body;
use crate::channels::limits;

const BLOCKS: &[&str] = &[
    "blockquote",
    "caption",
    "dd",
    "div",
    "dl",
    "dt",
    "h1",
    "h2",
    "h3",
    "h4",
    "h5",
    "h6",
    "li",
    "ol",
    "p",
    "pre",
    "table",
    "tr",
    "ul",
];
const INLINE: &[&str] = &["a", "b", "code", "del", "em", "i", "s", "strike", "strong", "sub", "sup", "td", "th", "u"];
/// Raw-text elements that are not rendered.
const HIDDEN: &[&str] = &["iframe", "noembed", "noscript", "script", "style", "title"];
/// Elements that a sibling closes implicitly.
const OPTIONAL_END: &[&str] = &["dd", "dt", "li", "p", "td", "th", "tr"];
const SCHEMES: [&str; 4] = ["https://", "http://", "mailto:", "tel:"];

#[derive(Default)]
struct Output {
    html: String,
    text: String,
    /// The open elements, with the targets of links.
    open: Vec<(&'static str, Option<String>)>,
}

/// Sanitises an HTML body and derives its plain text. `image_name` resolves an image URL to an attachment name.
pub(super) fn sanitise(source: &str, mut image_name: impl FnMut(&str) -> Option<String>) -> Body {
    let mut emitter = DefaultEmitter::<()>::default();
    emitter.naively_switch_states(true);
    let (mut output, mut is_hidden) = (Output::default(), false);
    for token in Tokenizer::new_with_emitter(source, emitter).flatten() {
        match token {
            Token::StartTag(tag) => {
                let name = String::from_utf8_lossy(&tag.name);
                is_hidden = HIDDEN.contains(&&*name);
                output.start(&name, &tag, &mut image_name);
            }
            Token::EndTag(tag) => {
                is_hidden = false;
                let depth = output.open.iter().rposition(|(name, _)| name.as_bytes() == tag.name.as_slice());
                output.close_to(depth.unwrap_or(usize::MAX));
            }
            Token::String(text) if !is_hidden => output.characters(&String::from_utf8_lossy(&text.value)),
            _ => {}
        }
    }
    output.close_to(0);
    Body { text: output.text, html: Some(output.html) }
}

pub(crate) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

impl Output {
    fn start(&mut self, name: &str, tag: &StartTag<()>, image_name: &mut impl FnMut(&str) -> Option<String>) {
        let attribute = |attr_name: &str| {
            let (_, value) = tag.attributes.iter().find(|(key, _)| key.as_slice() == attr_name.as_bytes())?;
            Some(String::from_utf8_lossy(&value.value).trim().to_owned()).filter(|value| !value.is_empty())
        };
        match name {
            "br" | "hr" => {
                self.html += &format!("<{name}>");
                self.text.push('\n');
            }
            "img" => self.characters(
                &attribute("src")
                    .and_then(|url| image_name(&url))
                    .or_else(|| attribute("alt"))
                    .map_or_else(|| "[image]".to_owned(), |alt| format!("[image: {alt}]")),
            ),
            "td" | "th" => self.space(),
            _ => {}
        }
        let Some(&name) = BLOCKS.iter().chain(INLINE).find(|allowed| **allowed == name) else {
            return;
        };
        if OPTIONAL_END.contains(&name) && self.open.last().is_some_and(|(last, _)| *last == name) {
            self.close_to(self.open.len() - 1);
        }
        self.break_line(name);
        if self.open.len() >= limits::HTML_DEPTH {
            return;
        }
        let is_safe = |url: &String| SCHEMES.iter().any(|scheme| url.to_ascii_lowercase().starts_with(scheme));
        let link = attribute("href").filter(|url| name == "a" && is_safe(url));
        self.html += &match &link {
            Some(url) => format!(r#"<a href="{}" target="_blank" rel="noopener noreferrer">"#, escape(url)),
            None => format!("<{name}>"),
        };
        self.open.push((name, link));
    }

    fn close_to(&mut self, depth: usize) {
        for (name, link) in self.open.split_off(depth.min(self.open.len())).into_iter().rev() {
            self.html += &format!("</{name}>");
            if let Some(url) = link.filter(|url| !self.text.ends_with(url.trim_start_matches("mailto:"))) {
                self.text += &format!(" <{url}>");
            }
            self.break_line(name);
        }
    }

    fn characters(&mut self, text: &str) {
        let text = text.replace('\0', "");
        self.html += &escape(&text);
        let [is_preformatted, is_quoted] =
            ["pre", "blockquote"].map(|tag| self.open.iter().any(|(name, _)| *name == tag));
        for c in text.chars() {
            if c.is_ascii_whitespace() && !is_preformatted {
                self.space();
                continue;
            }
            if is_quoted && (self.text.is_empty() || self.text.ends_with('\n')) {
                self.text.push_str("> ");
            }
            self.text.push(c);
        }
    }

    fn space(&mut self) {
        if self.text.ends_with(|last: char| !last.is_ascii_whitespace()) {
            self.text.push(' ');
        }
    }

    fn break_line(&mut self, name: &str) {
        if BLOCKS.contains(&name) && self.text.ends_with(|last: char| last != '\n') {
            self.text.push('\n');
        }
    }
}
