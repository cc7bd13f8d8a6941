//! Small XML documents as trees. All text is escaped when a tree is printed.
//!
//! Deliberately absent: document types, and with them entities that a sender defines; comments; and
//! the order of text among elements, which no package here depends on.

use std::collections::BTreeSet;

use interface::Body;
use quick_xml::escape::{escape, unescape};
use quick_xml::events::{BytesStart, Event};
use quick_xml::name::ResolveResult;
use quick_xml::{NsReader, XmlVersion};

const DEPTH_MAX: usize = 16;
/// Children, and attributes, of the root of a part. Merging costs the product of the two.
const WIDTH_MAX: usize = 32;

/// An element. Names keep their prefixes, and declarations of namespaces are attributes.
#[derive(Clone, Debug, Default)]
pub(super) struct Element {
    name: String,
    attributes: Vec<(String, String)>,
    pub(super) text: String,
    pub(super) children: Vec<Element>,
}

impl Element {
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.into(), ..Self::default() }
    }

    pub(super) fn with(mut self, name: &str, value: &str) -> Self {
        match self.attributes.iter_mut().find(|(known, _)| known == name) {
            Some((_, known)) => *known = value.into(),
            None => self.attributes.push((name.into(), value.into())),
        }
        self
    }

    pub(super) fn saying(self, text: &str) -> Self {
        Self { text: text.into(), ..self }
    }

    pub(super) fn holding(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    /// Whether this is its name, apart from a prefix.
    pub(super) fn is(&self, name: &str) -> bool {
        self.name.rsplit(':').next() == Some(name)
    }

    pub(super) fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// The text of the first element at this path.
    pub(super) fn text_at(&self, path: &[&str]) -> Option<&str> {
        let Some((name, rest)) = path.split_first() else { return Some(self.text.trim()) };
        self.children.iter().find(|child| child.is(name))?.text_at(rest)
    }

    /// Takes over the children of all parts, which are documents with the same root as this one.
    /// Each child keeps its namespaces, and gets an `id` that no other child has.
    pub(super) fn gather<'a>(mut self, parts: impl IntoIterator<Item = &'a &'a Body>) -> Self {
        let mut ids = BTreeSet::new();
        for part in parts {
            let Ok(Self { attributes, children, .. }) = Self::read(&part.text, &self.name) else {
                continue;
            };
            let mut differing = Vec::new();
            for (name, uri) in attributes.iter().filter(|(name, _)| name.starts_with("xmlns")) {
                match self.attribute(name) {
                    None => self = self.with(name, uri),
                    Some(known) if known != uri => differing.push((name, uri)),
                    Some(_) => {}
                }
            }
            for mut child in children {
                for (name, uri) in &differing {
                    if child.attribute(name).is_none() {
                        child = child.with(name, uri);
                    }
                }
                while let Some(id) = child.attribute("id")
                    && !ids.insert(id.to_owned())
                {
                    let id = format!("{id}-{}", self.children.len());
                    child = child.with("id", &id);
                }
                self.children.push(child);
            }
        }
        self
    }

    /// Reads a document whose root has this name.
    pub(super) fn read(text: &str, root: &str) -> Result<Self, String> {
        let roots = roots(text).map_err(|why| format!("the body is no usable XML: {why}"))?;
        match <[Self; 1]>::try_from(roots) {
            Ok([only]) if only.is(root) => Ok(only),
            _ => Err(format!("the body has to be one element <{root}>")),
        }
    }

    /// Refuses a part that would hold up an engine each time that it is merged.
    pub(super) fn check_width(&self) -> Result<(), String> {
        match self.children.len().max(self.attributes.len()) <= WIDTH_MAX {
            true => Ok(()),
            false => Err(format!("the root has more than {WIDTH_MAX} children or attributes")),
        }
    }

    /// The document of which this is the root.
    pub(super) fn body(&self, content_type: &str) -> Body {
        let mut text = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
        self.print(&mut text);
        Body::new(content_type, text + "\n")
    }

    fn print(&self, out: &mut String) {
        out.extend(["<", &self.name]);
        for (name, value) in &self.attributes {
            out.extend([" ", name, "=\"", &escaped(value), "\""]);
        }
        if self.text.trim().is_empty() && self.children.is_empty() {
            return out.push_str("/>");
        }
        out.extend([">", &escaped(self.text.trim())]);
        self.children.iter().for_each(|child| child.print(out));
        out.extend(["</", &self.name, ">"]);
    }
}

/// Characters that XML 1.0 cannot hold are left out.
fn escaped(text: &str) -> String {
    let is_barred = |c| c < ' ' && !"\t\r\n".contains(c) || matches!(c, '\u{fffe}' | '\u{ffff}');
    escape(text.replace(is_barred, "")).into_owned()
}

type Read<T> = Result<T, Box<dyn std::error::Error>>;

fn roots(text: &str) -> Read<Vec<Element>> {
    let mut reader = NsReader::from_str(text);
    reader.config_mut().expand_empty_elements = true;
    let (mut around, mut open) = (Vec::new(), Element::default());
    loop {
        match reader.read_event()? {
            Event::Start(_) if around.len() == DEPTH_MAX => {
                return Err(format!("it has more than {DEPTH_MAX} levels").into());
            }
            Event::Start(start) => {
                around.push(std::mem::replace(&mut open, begun(&reader, &start)?));
            }
            Event::End(_) => open = around.pop().ok_or("an end tag is left over")?.holding([open]),
            Event::Text(text) => open.text += &text.xml10_content(),
            Event::CData(text) => open.text += &text.xml10_content(),
            Event::GeneralRef(name) => open.text += &unescape(&format!("&{};", &*name))?,
            Event::DocType(_) => return Err("it has a document type".into()),
            Event::Eof if around.is_empty() => return Ok(open.children),
            Event::Eof => return Err("an end tag is missing".into()),
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
        }
    }
}

/// A wrong name in one part would make the whole state unreadable for all watchers.
fn begun(reader: &NsReader<&[u8]>, start: &BytesStart<'_>) -> Read<Element> {
    let is_word = |word: &str| {
        word.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && word.chars().all(|c| c.is_alphanumeric() || "-._".contains(c))
    };
    let check = |name: quick_xml::name::QName<'_>| {
        let is_bound =
            !matches!(reader.resolver().resolve_attribute(name).0, ResolveResult::Unknown(_));
        match is_bound && name.0.splitn(2, ':').all(is_word) {
            true => Ok(name.0.to_owned()),
            false => Err("a name is malformed, or its prefix is not declared"),
        }
    };
    let mut element = Element::new(&check(start.name())?);
    for attribute in start.attributes() {
        let attribute = attribute?;
        let value = attribute.normalized_value(XmlVersion::Implicit1_0)?;
        element.attributes.push((check(attribute.key)?, value.into_owned()));
    }
    Ok(element)
}
