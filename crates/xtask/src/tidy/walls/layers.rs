//! The direction between the folders of a crate: each uses only those below it.
//!
//! A use is a path, also one through `super::` or a re-export of the root, or a call of a method
//! that a higher folder has added to a type of a lower one. Methods are told by their names alone,
//! so one that shares its name with a method further down is not seen. Tests may use anything.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use super::{Source, first_word, is_of_word, module_of};

/// The folders of a crate, the highest first, as its `lib.rs` lists them.
const LAYERS: &[(&str, &[&str])] = &[(
    "call",
    &[
        "step",
        "incoming",
        "container",
        "records",
        "roles",
        "ua",
        "outgoing",
        "stepper",
        "media",
        "codec",
        "query",
        "state",
        "dialog",
        "setting",
        "io",
        "transaction",
        "message",
    ],
)];

pub(super) fn check(sources: &[Source<'_>]) -> Vec<String> {
    LAYERS.iter().flat_map(|(room, layers)| check_crate(sources, room, layers)).collect()
}

/// A file, and the place of its folder among the layers.
type Placed<'a> = (&'a Source<'a>, usize);

fn check_crate(sources: &[Source<'_>], room: &str, layers: &[&str]) -> Vec<String> {
    let depth_of = |module: &str| layers.iter().position(|layer| *layer == module);
    let (mut findings, mut files, mut exports) = (Vec::new(), Vec::new(), BTreeMap::new());
    for source in sources.iter().filter(|source| source.room == room) {
        match (module_of(&source.path), depth_of(module_of(&source.path))) {
            ("lib", _) => exports = re_exports(&source.code),
            (_, Some(depth)) => files.push((source, depth)),
            (module, None) => findings.push(format!(
                "crates/{room}/{}:1: `{module}` is in no layer: move it into a folder, or add it \
                 to LAYERS in xtask/src/tidy/walls/layers.rs",
                source.path
            )),
        }
    }
    let methods = added_methods(&files);
    for &(source, depth) in &files {
        let named = names_at_root(source).into_iter().filter_map(|(at, name)| {
            // A glob of the root brings in every layer.
            let used = if name == "*" { Some(0) } else { depth_of(name) };
            Some((at, name, used.or_else(|| depth_of(exports.get(name)?))?))
        });
        let called = calls(&source.code).filter_map(|(at, name)| {
            let method = methods.get(name).filter(|method| depth <= method.type_depth)?;
            Some((at, name, method.depth))
        });
        for (at, name, used) in named.chain(called).filter(|(.., used)| *used < depth) {
            let line = source.code[..at].matches('\n').count() + 1;
            findings.push(format!(
                "crates/{room}/{}:{line}: `{}` uses `{name}` of the higher layer `{}`: move what \
                 it needs down, or return a value to a caller above",
                source.path, layers[depth], layers[used]
            ));
        }
    }
    findings.dedup();
    findings
}

/// One path of `a::{b, c::d as e}`.
struct Path<'a> {
    words: Vec<&'a str>,
    /// The name by which it is known afterwards.
    name: &'a str,
}

/// The paths at the beginning of `text`, whether in a `use` or in an expression.
fn paths(mut text: &str) -> Vec<Path<'_>> {
    let (mut all, mut words, mut groups) = (Vec::new(), Vec::new(), Vec::new());
    loop {
        text = text.trim_start();
        if let Some(rest) = text.strip_prefix('{') {
            groups.push(words.len());
            text = rest;
            continue;
        }
        let word = if text.starts_with('*') { "*" } else { first_word(text) };
        words.extend(Some(word).filter(|word| *word != "self"));
        if let Some(rest) = text[word.len()..].strip_prefix("::") {
            text = rest;
            continue;
        }
        let alias = text[word.len()..].strip_prefix(" as ").map(first_word);
        all.extend(alias.or(words.last().copied()).map(|name| Path { words: words.clone(), name }));
        let Some((before, rest)) = text.split_once(',') else { return all };
        groups.truncate(groups.len().saturating_sub(before.matches('}').count()));
        let Some(&shared) = groups.last() else { return all };
        words.truncate(shared);
        text = rest;
    }
}

/// The names that the root brings in, each with the module that it comes from.
fn re_exports(code: &str) -> BTreeMap<&str, &str> {
    let all = code.split("use ").skip(1).flat_map(paths).filter(|path| !path.name.is_empty());
    all.filter_map(|path| Some((path.name, *path.words.iter().find(|it| **it != "crate")?)))
        .collect()
}

/// The names directly below the crate's root that a file reaches, each with its offset.
fn names_at_root<'a>(source: &'a Source<'_>) -> Vec<(usize, &'a str)> {
    let (code, nesting) = (&source.code, source.path.matches('/').count());
    let starts = code.match_indices("crate::").chain(code.match_indices("super::"));
    let starts = starts.filter(|(at, _)| !code[..*at].ends_with(is_of_word));
    let all =
        starts.flat_map(|(at, _)| paths(&code[at..]).into_iter().map(move |it| (at, it.words)));
    all.filter_map(|(at, words)| {
        let ups = words.iter().take_while(|word| **word == "super").count();
        let is_at_root = ups == 0 || ups >= nesting;
        Some((at, *words.get(ups.max(1)).filter(|_| is_at_root)?))
    })
    .collect()
}

/// The lowest method of a name.
struct Method {
    depth: usize,
    /// The layer of its type. Further down, the name can only be that of a foreign method.
    type_depth: usize,
}

fn added_methods<'a>(files: &[Placed<'a>]) -> BTreeMap<&'a str, Method> {
    let mut types: BTreeMap<&str, usize> = BTreeMap::new();
    for (source, depth) in files {
        let declared = ["struct ", "enum "].map(|kind| source.code.split(kind).skip(1));
        for name in declared.into_iter().flatten().map(first_word) {
            types.entry(name).and_modify(|it| *it = *depth.max(it)).or_insert(*depth);
        }
    }
    let mut methods: BTreeMap<&str, Method> = BTreeMap::new();
    for &(source, depth) in files {
        for function in source.functions() {
            let Some(&type_depth) = function.of.and_then(|of| types.get(of)) else { continue };
            // No other folder can call a private method.
            let type_depth = if function.is_shared { type_depth } else { depth };
            let method = methods.entry(function.name).or_insert(Method { depth, type_depth });
            method.depth = method.depth.max(depth);
            method.type_depth = method.type_depth.max(type_depth);
        }
    }
    methods
}

/// The names in `value.name(` and `Type::name`, each with its offset.
fn calls(code: &str) -> impl Iterator<Item = (usize, &str)> {
    code.match_indices('.').chain(code.match_indices("::")).filter_map(|(at, sign)| {
        let rest = &code[at + sign.len()..];
        let name = first_word(rest);
        let is_call = match sign {
            "." => rest[name.len()..].starts_with('('),
            _ => code[..at].rsplit(|c| !is_of_word(c)).next()?.starts_with(char::is_uppercase),
        };
        is_call.then_some((at, name))
    })
}
