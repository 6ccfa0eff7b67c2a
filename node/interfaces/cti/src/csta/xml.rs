//! CSTA documents as element trees. Requests are matched by local name, without attributes. DTDs are rejected.
//!
//! The fuzz target includes this file, so it imports nothing from the crate.

use std::borrow::Cow;

use quick_xml::Reader;
use quick_xml::escape::{partial_escape, resolve_xml_entity};
use quick_xml::events::Event;

/// Maximum element nesting depth, which bounds recursion over a request. Vendor extensions nest about eight levels
/// deep.
const DEPTH_MAX: usize = 32;
const COMMENT: &str = "#comment";

#[derive(Clone, Debug, Default)]
pub struct Element {
    /// The local name.
    pub name: Cow<'static, str>,
    /// The unescaped character data.
    pub text: String,
    pub children: Vec<Element>,
    /// The default namespace to declare on serialisation.
    pub namespace: Option<&'static str>,
}

impl Element {
    pub fn new(name: impl Into<Cow<'static, str>>) -> Self {
        Self { name: name.into(), ..Self::default() }
    }

    /// An element with text.
    pub fn leaf(name: &'static str, text: impl ToString) -> Self {
        Self { text: text.to_string(), ..Self::new(name) }
    }

    /// An XML comment, for developers reading a trace.
    pub fn comment(text: &str) -> Self {
        Self::leaf(COMMENT, text.replace("--", "- - "))
    }

    pub fn with(self, child: Self) -> Self {
        self.with_all([child])
    }

    pub fn with_text(self, name: &'static str, text: impl ToString) -> Self {
        self.with(Self::leaf(name, text))
    }

    pub fn with_all(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    /// Wraps the element in `parents`, outermost first.
    pub fn wrap_in(self, parents: &[&'static str]) -> Self {
        parents.iter().rfold(self, |child, name| Self::new(*name).with(child))
    }

    pub fn in_namespace(mut self, namespace: &'static str) -> Self {
        self.namespace = Some(namespace);
        self
    }

    /// The first descendant with this name.
    pub fn find(&self, name: &str) -> Option<&Self> {
        self.children.iter().find_map(|child| if child.name == name { Some(child) } else { child.find(name) })
    }

    /// The trimmed text of the named descendant, unless it is empty.
    pub fn value(&self, name: &str) -> Option<&str> {
        Some(self.find(name)?.text.trim()).filter(|text| !text.is_empty())
    }

    /// Whether the named descendant holds `true` or `1`.
    pub fn flag(&self, name: &str) -> bool {
        matches!(self.value(name), Some("true" | "1"))
    }

    /// Parses a UTF-8 document.
    pub fn parse(document: &[u8]) -> Result<Self, String> {
        let text = std::str::from_utf8(document).map_err(|error| error.to_string())?;
        // C clients may include the NUL terminator in the length.
        let mut reader = Reader::from_str(text.trim_end_matches('\0'));
        reader.config_mut().expand_empty_elements = true;
        Self::read(&mut reader).map_err(|error| format!("{error} near byte {}", reader.buffer_position()))
    }

    fn read(reader: &mut Reader<&[u8]>) -> Result<Self, Box<dyn std::error::Error>> {
        let mut parents = Vec::new();
        let mut current = Self::default();
        loop {
            match reader.read_event()? {
                Event::Start(_) if parents.len() == DEPTH_MAX => {
                    return Err(format!("more than {DEPTH_MAX} nested elements").into());
                }
                Event::Start(tag) => {
                    parents.push(current);
                    current = Self::new(tag.local_name().into_inner().to_owned());
                }
                Event::End(_) => current = parents.pop().ok_or("unmatched end tag")?.with(current),
                Event::Text(text) => current.text.push_str(&text),
                Event::CData(text) => current.text.push_str(&text),
                Event::GeneralRef(entity) => match entity.resolve_char_ref()? {
                    Some(character) => current.text.push(character),
                    None => current.text.push_str(resolve_xml_entity(&entity).ok_or("unknown entity")?),
                },
                Event::DocType(_) => return Err("a DTD is not allowed".into()),
                Event::Eof => break,
                _ => {}
            }
        }
        let is_complete = parents.is_empty() && current.children.len() == 1 && current.text.trim().is_empty();
        Ok(current.children.pop().filter(|_| is_complete).ok_or("expected one complete root element")?)
    }

    /// Serialises a document with this element as its root.
    pub fn document(&self) -> String {
        let mut output = String::from(r#"<?xml version="1.0" encoding="UTF-8"?>"#);
        self.write(&mut output);
        output
    }

    fn write(&self, output: &mut String) {
        // XML 1.0 §2.2 excludes these characters even as references.
        let is_illegal = |character: char| matches!(character, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}');
        let text = partial_escape(self.text.replace(is_illegal, "\u{fffd}"));
        let (name, text): (&str, &str) = (&self.name, &text);
        match self.namespace {
            _ if name == COMMENT => return output.extend(["<!-- ", text, " -->"]),
            Some(namespace) => output.extend(["<", name, " xmlns=\"", namespace, "\">", text]),
            None => output.extend(["<", name, ">", text]),
        }
        for child in &self.children {
            child.write(output);
        }
        output.extend(["</", name, ">"]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_unescaped_and_found_by_local_name() {
        for (document, value) in [
            ("<?xml version='1.0'?><a><b> 1 </b></a>\0", Some("1")),
            ("<c:a xmlns:c='u'><c:b type='x'>1</c:b></c:a>", Some("1")),
            ("<a><c><b>1</b></c><b>2</b></a>", Some("1")),
            ("<a><b>&lt; &#x738b;<!-- c --><![CDATA[&]]></b></a>", Some("< 王&")),
            ("<a><b/></a>", None),
        ] {
            let root = Element::parse(document.as_bytes()).expect(document);
            assert_eq!((&*root.name, root.value("b")), ("a", value), "{document}");
        }
    }

    #[test]
    fn malformed_documents_are_rejected_with_a_reason() {
        let nested = |depth: usize| "<a>".repeat(depth) + &"</a>".repeat(depth);
        assert!(Element::parse(nested(DEPTH_MAX).as_bytes()).is_ok());
        for (document, reason) in [
            (nested(DEPTH_MAX + 1).as_bytes(), "nested elements"),
            (b"", "one complete root"),
            (b"<a><b/>", "one complete root"),
            (b"<a/><a/>", "one complete root"),
            (b"<a/>text", "one complete root"),
            (b"<a></b>", "near byte 7"),
            (b"<a>&x;</a>", "unknown entity"),
            (b"<!DOCTYPE a><a/>", "DTD"),
            (b"<a>\xfc</a>", "utf-8"),
        ] {
            let error = Element::parse(document).expect_err(reason);
            assert!(error.contains(reason), "{reason}: {error}");
        }
    }

    #[test]
    fn serialised_text_is_escaped() {
        let root = Element::leaf("c", "<&\0").wrap_in(&["a", "b"]).in_namespace("u").with(Element::comment("-->"));
        assert_eq!(
            root.document(),
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\
             <a xmlns=\"u\"><b><c>&lt;&amp;\u{fffd}</c></b><!-- - - &gt; --></a>"
        );
    }
}
