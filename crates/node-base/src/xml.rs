//! XML documents of services as trees and as JSON, and values as XML text (XML 1.0, §2.2 and §2.4).
//!
//! Deliberately absent: document types, and with them every entity that a sender could define or
//! have fetched; schemas; and the order of text among elements.

use std::borrow::Cow;

use connector::encoding::{Unmarked, decode};
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use quick_xml::name::{Namespace, ResolveResult};
use quick_xml::{NsReader, Reader, XmlVersion};
use serde_json::{Map, Value};

/// The namespace of an envelope of SOAP 1.1.
pub const SOAP_11: &str = "http://schemas.xmlsoap.org/soap/envelope/";
/// The same for SOAP 1.2.
pub const SOAP_12: &str = "http://www.w3.org/2003/05/soap-envelope";
const SCHEMA_INSTANCE: &str = "http://www.w3.org/2001/XMLSchema-instance";
/// Each level may become two of JSON, whose readers stop at 128.
const DEPTH_MAX: usize = 32;

/// An element. Names have no prefixes, since each server chooses its own.
#[derive(Debug, Default)]
pub struct Element {
    /// The element's name.
    pub name: String,
    /// It is in the namespace of an envelope.
    pub is_soap: bool,
    is_nil: bool,
    /// Names and values.
    pub attributes: Vec<(String, String)>,
    /// Its own character data.
    pub text: String,
    /// The elements within, in the order of the document.
    pub children: Vec<Element>,
}

type Read<T> = Result<T, Box<dyn std::error::Error>>;

impl Element {
    /// The root of a document in UTF-8, or in the encoding that it declares.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let read = decoded(bytes).and_then(|text| root(&text));
        read.map_err(|why| format!("it is no usable XML: {}", short(&why.to_string())))
    }

    /// The first element at this path below this one.
    pub fn at(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |above, name| above.children.iter().find(|it| it.name == *name))
    }

    /// Elements as the fields of an object. A name that is repeated, or in `lists`, has a list.
    pub fn object(elements: &[Self], lists: &[String]) -> Map<String, Value> {
        let mut object = Map::new();
        for element in elements {
            let value = element.json(lists);
            match object.get_mut(&element.name) {
                Some(Value::Array(list)) => list.push(value),
                Some(first) => *first = Value::Array(vec![first.take(), value]),
                None => {
                    let is_list = lists.contains(&element.name);
                    let value = if is_list { Value::Array(vec![value]) } else { value };
                    object.insert(element.name.clone(), value);
                }
            }
        }
        object
    }

    fn json(&self, lists: &[String]) -> Value {
        if self.is_nil {
            return Value::Null;
        }
        if self.children.is_empty() && self.attributes.is_empty() {
            return self.text.as_str().into();
        }
        let mut object = Self::object(&self.children, lists);
        for (name, value) in &self.attributes {
            object.insert(format!("@{name}"), value.as_str().into());
        }
        if !self.text.trim().is_empty() {
            object.insert("#text".into(), self.text.as_str().into());
        }
        object.into()
    }
}

/// An error may quote a name of any length.
fn short(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(120).collect()
}

fn decoded(bytes: &[u8]) -> Read<Cow<'_, str>> {
    let label = match Reader::from_reader(bytes).read_event() {
        Ok(Event::Decl(declaration)) => {
            declaration.encoding().and_then(Result::ok).map(Cow::into_owned)
        }
        _ => None,
    };
    Ok(decode(bytes, label.as_deref().map_or(Unmarked::Utf8, Unmarked::Declared))?.0)
}

fn root(text: &str) -> Read<Element> {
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
            Event::End(_) => {
                let above = around.pop().ok_or("an end tag is left over")?;
                let ended = std::mem::replace(&mut open, above);
                open.children.push(ended);
            }
            Event::Text(text) => open.text += &text.xml10_content(),
            Event::CData(text) => open.text += &text.xml10_content(),
            Event::GeneralRef(name) => open.text += &unescape(&format!("&{};", &*name))?,
            Event::DocType(_) => return Err("it has a document type".into()),
            Event::Eof if around.is_empty() => break,
            Event::Eof => return Err("an end tag is missing".into()),
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
        }
    }
    match open.children.pop() {
        Some(only) if open.children.is_empty() && open.text.trim().is_empty() => Ok(only),
        _ => Err("it is not one element".into()),
    }
}

fn begun(reader: &NsReader<&[u8]>, start: &BytesStart<'_>) -> Read<Element> {
    let local = |name: &str| name.rsplit(':').next().unwrap_or_default().to_owned();
    let is_soap = is_in(reader.resolver().resolve_element(start.name()).0, &[SOAP_11, SOAP_12])?;
    let mut element = Element { name: local(start.name().0), is_soap, ..Element::default() };
    for attribute in start.attributes() {
        let attribute = attribute?;
        if attribute.key.as_namespace_binding().is_some() {
            continue;
        }
        let name = local(attribute.key.0);
        let value = attribute.normalized_value(XmlVersion::Implicit1_0)?;
        // With `xsi:type` among the attributes, no value of an older server would be plain text.
        if is_in(reader.resolver().resolve_attribute(attribute.key).0, &[SCHEMA_INSTANCE])? {
            element.is_nil |= name == "nil" && matches!(&*value, "true" | "1");
        } else {
            element.attributes.push((name, value.into_owned()));
        }
    }
    Ok(element)
}

fn is_in(resolved: ResolveResult<'_>, namespaces: &[&str]) -> Read<bool> {
    match resolved {
        ResolveResult::Bound(Namespace(uri)) => Ok(namespaces.contains(&uri)),
        ResolveResult::Unbound => Ok(false),
        ResolveResult::Unknown(_) => Err("a prefix is not declared".into()),
    }
}

/// A value as it stands in text or in an attribute; `None` if XML cannot hold it.
pub fn escaped(value: &str) -> Option<String> {
    let mut text = String::with_capacity(value.len());
    for c in value.chars() {
        match c {
            '&' => text += "&amp;",
            '<' => text += "&lt;",
            '>' => text += "&gt;",
            // A reader would turn this white space into another.
            '"' | '\'' | '\t' | '\n' | '\r' => text += &format!("&#{};", u32::from(c)),
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => return None,
            c => text.push(c),
        }
    }
    Some(text)
}

#[cfg(test)]
mod tests;
