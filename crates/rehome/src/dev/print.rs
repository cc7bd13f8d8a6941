//! What `rehome dev` shows. Values stay JSON, so that no caller can write to the terminal.

use std::io::{BufRead as _, BufReader, Read, Write as _};

use console::style;
use serde_json::Value;

use super::layout::{FOLDER, Layout, USERS};
use super::{installed, lacks};

/// A whole page would push the events of the call off the screen.
const PAGE_BYTES_SHOWN: usize = 200;

pub(super) fn welcome(layout: &Layout) {
    let Layout { page, admin, sip, password, .. } = layout;
    if installed("espeak-ng").is_none() {
        notice(&format!("`say:` only beeps, because {}", lacks("espeak-ng", "espeak-ng")));
    }
    println!("\nOpen {} and call.\n", style(format!("http://{page}/")).bold());
    println!("  other phones  {} at {sip}, password {password}", USERS.join(", "));
    println!("  its own pages http://{}/app/", layout.web);
    println!("  post events   http://{admin}/v1/applications/app/KEY");
    println!("  console       http://{admin}/");
    println!("  their token   rehome admin-token --admin {admin}\n");
}

pub(super) fn notice(text: &str) {
    println!("{}", style(text).yellow());
}

/// `type name=value ...`, with a request as one line.
fn line(item: &Value) -> String {
    let fields = item.as_object().into_iter().flatten();
    let fields = fields.filter(|(name, value)| *name != "type" && !value.is_null());
    let fields = fields.map(|(name, it)| match name.as_str() {
        "request" if item["type"] == "web" => format!(" {} {}", it["method"], it["path"]),
        "body" if it["text"].as_str().is_some_and(|page| page.len() > PAGE_BYTES_SHOWN) => {
            format!(" {name}={:.PAGE_BYTES_SHOWN$}...", it.to_string())
        }
        "request" => format!(" {} to={} from={}", it["method"], it["uri"], it["caller"]["uri"]),
        "secret" | "headers" if item["type"] == "copy" => format!(" {name}=..."),
        _ => format!(" {name}={it}"),
    });
    format!("{}{}", style(item["type"].as_str().unwrap_or("?")).bold(), String::from_iter(fields))
}

fn tag(step: &Value) -> String {
    format!("{:.6}", style(step["call"].as_str().unwrap_or_default()).cyan())
}

pub(super) fn event(step: &Value) {
    if step["state"].is_null() && ["begin", "told"].iter().any(|it| step["event"]["type"] == *it) {
        println!("{} call {}", tag(step), step["call"]);
    }
    println!("{} {}", tag(step), line(&step["event"]));
}

pub(super) fn outcome(step: &Value, status: u16, body: &[u8]) {
    let (tag, outcome) = (tag(step), serde_json::from_slice::<Value>(body).unwrap_or_default());
    if status >= 300 {
        return println!("{tag}   {} {:?}", style(status).red(), String::from_utf8_lossy(body));
    }
    for action in outcome["actions"].as_array().into_iter().flatten() {
        println!("{tag}   -> {}", line(action));
    }
    if ![&Value::Null, &step["state"]].contains(&&outcome["state"]) {
        println!("{tag}   state {}", outcome["state"]);
    }
}

/// Keeps all of it in a file, and shows what concerns a call or keeps the node from starting.
pub(super) fn log_of_node(log: impl Read) {
    let mut file = std::fs::File::create(format!("{FOLDER}/node.log")).ok();
    for line in BufReader::new(log).lines().map_while(Result::ok) {
        file.iter_mut().for_each(|file| drop(writeln!(file, "{line}")));
        let level = line.split_whitespace().nth(1).unwrap_or_default();
        match (level, line.split_once(": ")) {
            ("WARN", Some((_, said)))
                if said.contains("call=") || said.contains("HTTP response") =>
            {
                notice(said)
            }
            ("WARN" | "INFO" | "DEBUG" | "TRACE", _) => {}
            _ => notice(&line),
        }
    }
}
