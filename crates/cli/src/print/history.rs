//! Calls as people mean them, and SIP messages as a ladder. Nearly all of this text is a peer's.

use admin_api::{Attempt, CallsReply, HistoryReply, LegSound, SipLine};
use jiff::Timestamp;

use super::{span, steers};

/// Columns of an arrow, and of the party on its left.
const ARROW: usize = 34;
const PARTY: usize = 21;

pub(crate) fn time(us: u64, format: &str) -> String {
    Timestamp::from_microsecond(us as i64).unwrap_or_default().strftime(format).to_string()
}

pub(crate) fn text_of(lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().map(|line| line.trim_end().replace(steers, "?") + "\n").collect()
}

fn details(attempt: &Attempt, has_steps: bool) -> impl Iterator<Item = String> {
    let Attempt { reason, source, tried, codec, duration_ms, .. } = attempt;
    let facts = [
        Some(reason.clone()).filter(|it| !it.is_empty()),
        duration_ms.map(span),
        codec.clone(),
        (!source.is_empty()).then(|| format!("from {source}")),
        (attempt.earlier_refusals > 0)
            .then(|| format!("{} earlier refusals of this address", attempt.earlier_refusals)),
    ];
    let facts = facts.into_iter().flatten().collect::<Vec<_>>().join("; ");
    let tried = tried.iter().map(|it| {
        let via = if it.via.is_empty() { String::new() } else { format!(" via {}", it.via) };
        match it.status {
            0 => format!("sent to {}{via}: {}", it.to, it.reason),
            status => format!("sent to {}{via}: {status} {}", it.to, it.reason),
        }
    });
    let mut lines = vec![facts];
    lines.extend(attempt.sound_faults.iter().map(|fault| format!("! {fault}")));
    if has_steps {
        for step in &attempt.steps {
            lines.push(format!("{} {}", time(step.at_ms * 1_000, "%T%.3f"), step.text));
        }
        lines.extend(attempt.conversation.iter().map(|id| format!("conversation {id}")));
    } else {
        lines.push(attempt.way.join(" -> "));
        lines.extend(tried);
    }
    lines.extend(attempt.sound.iter().map(sound));
    lines.into_iter().filter(|line| !line.is_empty()).map(|line| format!("    {line}"))
}

fn sound(sound: &LegSound) -> String {
    let about = if sound.estimated { "about " } else { "" };
    let mut facts = vec![format!("{} packets in", sound.packets_in)];
    // Some relays do not count what they play, so 0 would mislead.
    if sound.packets_out > 0 {
        facts.push(format!("{} out", sound.packets_out));
    }
    facts.extend(sound.loss_percent.map(|loss| format!("loss {about}{loss} %")));
    facts.extend(sound.loss_out_percent.map(|loss| format!("{loss} % towards it")));
    facts.extend(sound.jitter_ms.map(|jitter| format!("jitter {jitter} ms")));
    facts.extend(sound.mos.map(|mos| format!("MOS {mos:.1}")));
    format!("sound of {}: {}", sound.party, facts.join(", "))
}

pub(crate) fn calls(held: &CallsReply, recent: &HistoryReply) -> String {
    list(held, recent, false)
}

pub(crate) fn with_steps(recent: &HistoryReply) -> String {
    list(&CallsReply::default(), recent, true)
}

fn list(held: &CallsReply, recent: &HistoryReply, has_steps: bool) -> String {
    let (mut lines, mut rest) = (Vec::new(), Vec::from_iter(&recent.attempts));
    for call in &held.calls {
        let [from, to] = [&call.from, &call.to].map(|it| it.as_deref().unwrap_or("?"));
        if call.phase.as_deref().is_some_and(|it| !["talking", "ringing"].contains(&it)) {
            continue;
        }
        // The records behind hairpins are told with the caller's.
        let is_part_of = |it: &Attempt| {
            let is_first = |key: &String| it.key.as_ref() == Some(key);
            it.keys.contains(&call.key)
                && !is_first(&call.key)
                && matches!(&*it.state, "talking" | "ringing")
        };
        if recent.attempts.iter().any(is_part_of) {
            continue;
        }
        // A refusal under the same key is an earlier attempt, and has a line of its own.
        let is_own = |it: &mut &Attempt| it.key.as_ref() == Some(&call.key) && it.state != "failed";
        let own: Vec<_> = rest.extract_if(.., is_own).collect();
        // A backup site reports no phase for a dormant copy, so the SIP history supplies it.
        let told = own.first().map_or("dormant", |it| it.state.as_str());
        let phase = call.phase.as_deref().unwrap_or(told);
        lines.push(format!("{}  home {}  {phase:<8} {from} -> {to}", call.key, call.home));
        lines.extend(own.into_iter().flat_map(|attempt| details(attempt, has_steps)));
    }
    for attempt in rest {
        let Attempt { began_ms, state, from, to, .. } = attempt;
        let arrow = if to.is_empty() { "" } else { "->" };
        lines.push(format!("{}  {state:<9} {from} {arrow} {to}", time(began_ms * 1_000, "%FT%TZ")));
        lines.extend(details(attempt, has_steps));
    }
    let (others, since) =
        (held.partitions.saturating_sub(1), time(recent.since_ms * 1_000, "%FT%TZ"));
    let notes = [
        (lines.is_empty(), "no calls".into()),
        (
            held.not_searched > 0,
            format!("not searched: {} records in the database", held.not_searched),
        ),
        (others > 0, format!("not searched: {others} other partitions; see `rehome partitions`")),
        (recent.since_ms > 0, format!("calls before {since} are forgotten; see `rehome cdrs`")),
        (recent.is_cut, "older ones are left out: give --number or --at, or raise --limit".into()),
    ];
    lines.extend(notes.into_iter().filter_map(|(holds, note)| holds.then_some(note)));
    lines.extend(recent.missing.iter().map(|why| format!("left out: {why}")));
    lines.extend(held.next.iter().map(|next| format!("more: --cursor {next}")));
    text_of(lines)
}

/// One rung, with the site in the middle. `is_left` is the side of the other end.
pub(crate) fn rung(line: &SipLine, is_left: bool, has_text: bool) -> String {
    let SipLine { at_us, site, peer, method, status, subject, .. } = line;
    let label = match status {
        0 => format!(" {method} {} ", subject.split('@').next().unwrap_or_default()),
        _ => format!(" {status} {subject} "),
    };
    let arrow = match line.is_inbound == is_left {
        true => format!("-{label:-^ARROW$}>"),
        false => format!("<{label:-^ARROW$}-"),
    };
    let (left, right) = match is_left {
        true => (format!("{peer:>PARTY$} {arrow}"), String::new()),
        false => (" ".repeat(PARTY + ARROW + 3), format!("{arrow} {peer}")),
    };
    let text = line.text.iter().filter(|_| has_text).flat_map(|text| text.lines());
    let rung = format!("{} {left} site {site} {right}", time(*at_us, "%T%.3f"));
    text_of([rung].into_iter().chain(text.map(|line| format!("    {line}"))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_cannot_steer_the_terminal() {
        let evil = String::from("a\u{1b}[2J");
        let attempts =
            vec![Attempt { from: evil.clone(), reason: evil.clone(), ..Attempt::default() }];
        let line = SipLine { subject: evil.clone(), text: Some(evil), ..SipLine::default() };
        let recent = HistoryReply { attempts, ..HistoryReply::default() };
        let text = calls(&CallsReply::default(), &recent) + &rung(&line, true, true);
        assert_eq!(text.matches("a?[2J").count(), 4, "{text}");
    }

    #[test]
    fn a_copy_has_the_state_of_its_messages_and_an_earlier_refusal_its_own_line() {
        let attempt = |state: &str| Attempt {
            key: Some("k".into()),
            state: state.into(),
            ..Attempt::default()
        };
        let attempts = vec![attempt("talking"), attempt("failed")];
        let held = vec![admin_api::CallLine { key: "k".into(), ..Default::default() }];
        let text = calls(
            &CallsReply { calls: held, ..CallsReply::default() },
            &HistoryReply { attempts, ..HistoryReply::default() },
        );
        assert_eq!(text, "k  home 0  talking  ? -> ?\n1970-01-01T00:00:00Z  failed\n");
    }

    #[test]
    fn a_search_says_where_it_could_not_look_and_steers_no_terminal() {
        let from = Some("sip:\x1b[2J@a".into());
        let calls = vec![admin_api::CallLine { from, ..Default::default() }];
        let text = super::calls(
            &CallsReply { calls, next: None, not_searched: 3, partitions: 2 },
            &HistoryReply::default(),
        );
        for part in ["sip:?[2J@a -> ?", "3 records in the database", "1 other partitions"] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
    }
}
