//! `rehome test-application`: the usual scenarios of the testkit against an author's server.
//! It needs no running site, and sends nothing but HTTP to that server.

mod arguments;
mod print;
mod process;
mod server;

use std::process::ExitCode;
use std::rc::Rc;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use interface::EventKind;
use testkit::Kit;
use testkit::usual::Course;

pub(crate) use arguments::{Arguments, EXAMPLES};
use print::Played;
use server::Server;

/// The exit status when nothing could be judged. A missed guarantee gives 1.
const NOT_TESTED: u8 = 2;

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let played = match play(arguments) {
        Ok(played) => played,
        Err(error) => {
            if arguments.json {
                println!("{}", serde_json::json!({ "kept": false, "error": error }));
            }
            eprintln!("error: {error}");
            return ExitCode::from(NOT_TESTED);
        }
    };
    if arguments.json {
        println!("{}", print::json(&played));
    } else {
        print!("{}", print::text(&played, arguments));
    }
    if played.iter().all(Played::is_kept) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn play(arguments: &Arguments) -> Result<Vec<Played>, String> {
    let opening = arguments.opening()?;
    let server = Rc::new(Server::reach(arguments)?);
    let style = ProgressStyle::with_template("{msg:24} {bar:24} {pos}/{len} kills");
    let bar = ProgressBar::new(0).with_style(style.expect("the template is valid"));
    let bar = bar.with_finish(ProgressFinish::AndClear);
    let kit = kit(arguments, &server, bar.clone());
    let courses = if arguments.only.is_empty() { Course::ALL } else { &arguments.only };
    let mut played = Vec::new();
    for (number, course) in (1..).zip(courses) {
        bar.reset();
        bar.set_message(format!("{number}/{} {}", courses.len(), course.name()));
        let mut story = String::new();
        let report = kit.run(|scene| story = course.play(scene, &opening));
        server.check()?;
        played.push(Played { scenario: course.name(), story, report });
    }
    if played.iter().all(|played| played.report.steps == 0 && played.is_kept()) {
        return Err("the application heard no event: if a program begins its calls, give that \
                    event with --tell"
            .into());
    }
    Ok(played)
}

fn events(arguments: &Arguments, server: &Server) -> Vec<EventKind> {
    if !arguments.events.is_empty() {
        return arguments.events.clone();
    }
    let mut events = server.events();
    // A call reaches only those who hear `begin`. A node sends it also if it has no handler.
    if arguments.tell.is_none() && !events.contains(&EventKind::Begin) {
        events.push(EventKind::Begin);
        if events.contains(&EventKind::Told) {
            eprintln!("note: a caller begins each call; if a program should, use --tell");
        }
    }
    events
}

fn kit(arguments: &Arguments, server: &Rc<Server>, bar: ProgressBar) -> Kit {
    let mut kit = Kit::new()
        .with_server(&arguments.name, &events(arguments, server), server.clone())
        .kills_max(arguments.kills_max)
        .on_progress(move |done, all| {
            bar.set_length(all as u64);
            bar.set_position(done as u64);
        });
    for name in arguments.service.iter().map(|reply| &reply.service) {
        let replies = arguments.service.clone();
        kit = kit.service(name, move |asked| arguments::reply_to(asked, &replies));
    }
    if !arguments.registered.is_empty() {
        kit = kit.with_registrar();
    }
    arguments.waive.iter().copied().fold(kit, Kit::waive)
}
