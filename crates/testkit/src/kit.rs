//! What is tested, and the order of the runs.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use interface::host::{Deployed, Remote, Runs, said};
use interface::{Application, EventKind, Package, REGISTRATIONS, RESOURCES};
use serde_json::Value;
use vocab::WallTime;

use crate::moves::Played;
use crate::remote::Server;
use crate::report::{Finding, Guarantee, Miss, Report};
use crate::scene::Scene;
use crate::services::Asked;
use crate::sites::{Kill, Moment, Victim};
use crate::subject::{Code, Subject};
use crate::unstored::Unstored;
use crate::wind_down::{self, AFTERMATH};
use crate::world::{Cast, World};
use crate::{judge, purity};

/// Monday, 6 January 2025, 12:00 UTC.
const MONDAY_NOON: WallTime = WallTime(1_736_164_800_000);
/// How much later than usual something may happen after a kill.
const PATIENCE: Duration = Duration::from_secs(5);
/// A server takes real time to start, so it is killed this often at most in one scenario.
const SERVER_KILLS_MAX: usize = 20;

/// Applications and the services that they ask, ready for any number of scenarios.
///
/// Behind the last application, each call is connected to the phone that its Request-URI names.
#[must_use]
pub struct Kit {
    cast: Cast,
    waived: Vec<Guarantee>,
    kills_max: usize,
    progress: Box<dyn Fn(usize, usize)>,
    audit: Option<Audit>,
}

type Audit = fn(&[Asked]) -> Result<(), String>;

impl Default for Kit {
    fn default() -> Self {
        Self::new()
    }
}

impl Kit {
    /// A kit without applications.
    pub fn new() -> Self {
        let cast = Cast {
            subjects: Vec::new(),
            servlets: Vec::new(),
            services: BTreeMap::new(),
            packages: applications::packages::all(),
            has_registrar: false,
            is_acknowledged: false,
            sounds: BTreeMap::new(),
            begins_at: MONDAY_NOON,
        };
        Self {
            cast,
            waived: Vec::new(),
            kills_max: 500,
            progress: Box::new(|_, _| ()),
            audit: None,
        }
    }

    /// Adds an application to the end of the chain. `settings` is its section of the configuration,
    /// `json!({})` if that is empty. Each engine that starts makes the application anew.
    ///
    /// # Panics
    /// When the application does not take the settings.
    pub fn with<A: Application>(mut self, settings: Value) -> Self {
        let new = move || {
            let read = serde_json::from_value(settings.clone()).map_err(|error| error.to_string());
            read.and_then(A::new).unwrap_or_else(|why| panic!("settings of `{}`: {why}", A::NAME))
        };
        let (deployed, another) = (Deployed::of(new()), new.clone());
        let code = Code::Rust {
            make: Box::new(move || Arc::new(new())),
            unstored: Box::new(move || Arc::new(Unstored(another()))),
        };
        self.cast.has_registrar |= A::SERVICES.contains(&REGISTRATIONS);
        self.cast.subjects.push(Subject { deployed, code });
        self
    }

    /// Adds an application on a server to the end of the chain. It hears INVITEs and these events,
    /// and may ask every service.
    pub fn with_server(mut self, name: &str, events: &[EventKind], server: Rc<dyn Server>) -> Self {
        let deployed = Deployed {
            part: interface::host::Part::Ordinary,
            name: name.into(),
            version: String::new(),
            methods: vec!["INVITE".into()],
            events: events.iter().copied().collect(),
            services: [].into(),
            runs: Runs::Remote(Remote::default()),
        };
        self.cast.subjects.push(Subject { deployed, code: Code::Server(server) });
        self
    }

    /// Adds an application on `servlet` behind the chain. The kit does not see its steps, and
    /// judges it by what the phones see.
    pub fn with_servlet(mut self, servlet: impl servlet::Application + 'static) -> Self {
        self.cast.servlets.push(Arc::new(servlet));
        self
    }

    /// Adds an event package, in place of any other one of its name.
    pub fn with_package(mut self, package: impl Package) -> Self {
        self.cast.packages.retain(|other| other.name() != package.name());
        self.cast.packages.push(Arc::new(package));
        self
    }

    /// Adds the registrar for `example.com`. An application in Rust that asks for registrations
    /// brings it along.
    pub fn with_registrar(mut self) -> Self {
        self.cast.has_registrar = true;
        self
    }

    /// Adds a service. `reply` is called once for each question, however often that is repeated.
    /// Each run gets a clone of it, so what it owns begins anew.
    pub fn service(
        mut self,
        name: &str,
        reply: impl FnMut(&Asked) -> Value + Clone + 'static,
    ) -> Self {
        self.cast.services.insert(name.into(), Box::new(move || Box::new(reply.clone())));
        self
    }

    /// Says how long a sound is. A file or a URL takes 2.5 s otherwise, and a recording exists only
    /// if the scenario has made it.
    pub fn sound(mut self, sound: &str, length: Duration) -> Self {
        self.cast.sounds.insert(sound.into(), Some(length));
        self
    }

    /// Says that a file or a URL cannot be played.
    pub fn without_sound(mut self, sound: &str) -> Self {
        self.cast.sounds.insert(sound.into(), None);
        self
    }

    /// What the wall clock shows when a scenario begins; else Monday, 6 January 2025, 12:00 UTC.
    pub fn begins_at(mut self, time: SystemTime) -> Self {
        let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        self.cast.begins_at = WallTime(since.as_millis() as u64);
        self
    }

    /// Has no effect, like the key `edition` of a configuration.
    pub fn edition(self, _edition: u16) -> Self {
        self
    }

    /// Runs the sites at the level of protection `acknowledged`, in place of `steady`.
    pub fn acknowledged(mut self) -> Self {
        self.cast.is_acknowledged = true;
        self
    }

    /// Gives `audit` all that the services have heard, at the end of every run. That includes the
    /// runs in which a step was lost with its site. An error is reported as a miss.
    pub fn audit(mut self, audit: Audit) -> Self {
        self.audit = Some(audit);
        self
    }

    /// Does not report this guarantee, which the application misses on purpose.
    pub fn waive(mut self, guarantee: Guarantee) -> Self {
        self.waived.push(guarantee);
        self
    }

    /// Bounds the runs with a kill, 500 unless this is called. They are spread over the scenario.
    pub fn kills_max(mut self, kills: usize) -> Self {
        self.kills_max = kills;
        self
    }

    /// Calls `progress` with the runs that are done and the number of all runs of a scenario.
    pub fn on_progress(mut self, progress: impl Fn(usize, usize) + 'static) -> Self {
        self.progress = Box::new(progress);
        self
    }

    /// Plays a scenario as a test.
    ///
    /// # Panics
    /// With the report, when a guarantee is missed.
    #[track_caller]
    pub fn check(&self, scenario: impl FnOnce(&mut Scene)) {
        let report = self.run(scenario);
        assert!(report.misses.is_empty(), "\n{report}");
        println!("{report}");
    }

    /// Plays a scenario once as it is and, unless that misses a guarantee, again for each kill.
    ///
    /// # Panics
    /// When an application names a service that the kit lacks.
    #[track_caller]
    pub fn run(&self, scenario: impl FnOnce(&mut Scene)) -> Report {
        for service in self.cast.subjects.iter().flat_map(|it| &it.deployed.services) {
            let is_there = [REGISTRATIONS, RESOURCES].contains(&service.as_str())
                || self.cast.services.contains_key(service);
            assert!(is_there, "a service is missing: add `.service({service:?}, |asked| ...)`");
        }
        let mut scene = Scene::new(World::new(&self.cast, None));
        let played = catch_unwind(AssertUnwindSafe(|| scenario(&mut scene)));
        let Scene { mut world, script, .. } = scene;
        let ends_at = world.now;
        let mut found = Vec::from_iter(match &played {
            Ok(()) => wind_down::hang_up(&mut world),
            Err(panic) => Some((Guarantee::AsWritten, said(&**panic).to_owned())),
        });
        let kills = kills_at(&world.sites.moments);
        if played.is_ok() {
            world.pass_until(world.now + AFTERMATH);
        }
        found.extend(judge::mistakes(&world).into_iter().chain(judge::unsteady(&world)));
        found.extend(self.audited(&world, Guarantee::AsWritten));
        let ladder = world.ladder.to_string();
        let mut report = Report { steps: world.steps.len(), ladder, ..Report::default() };
        let repeated = self.cast.subjects.iter().flat_map(|it| purity::examine(it, &world.steps));
        let repeated: Vec<Finding> = repeated.collect();
        self.note(&mut report, &world, "nothing was killed", found);
        let plain = Plain { world, script, ends_at };
        if report.misses.is_empty() {
            self.kill_server(&plain, &mut report, &repeated);
        }
        self.note(&mut report, &plain.world, "the steps of this run were repeated", repeated);
        if report.misses.is_empty() {
            self.kill_each(&plain, &mut report, &kills);
        }
        report.misses.sort_by_key(|miss| miss.guarantee);
        report
    }

    fn kill_server(&self, plain: &Plain, report: &mut Report, repeated: &[Finding]) {
        if !self.cast.subjects.iter().any(|it| matches!(it.code, Code::Server(_))) {
            return;
        }
        let mut world = World::new(&self.cast, None);
        world.server_kills_left = SERVER_KILLS_MAX;
        let mut found = plain.play_again(&mut world);
        found.extend(self.audited(&world, Guarantee::Survives));
        report.server_kills = world.server_kills;
        // Steps that differ in any case say nothing about what a server forgets.
        if repeated.iter().all(|(guarantee, _)| *guarantee != Guarantee::Pure) {
            found.extend(judge::forgotten(&plain.world, &world));
        }
        if world.server_kills > 0 {
            self.note(report, &world, "the server was killed between each two steps", found);
        }
    }

    fn kill_each(&self, plain: &Plain, report: &mut Report, kills: &[Kill]) {
        let runs = kills.len().min(self.kills_max);
        report.kills_left_out = kills.len() - runs;
        for run in 0..runs {
            // Each stretch gives another one of its kills, so that no kind is always passed over.
            let stretch = &kills[run * kills.len() / runs..(run + 1) * kills.len() / runs];
            let mut world = World::new(&self.cast, Some(stretch[run % stretch.len()]));
            let mut found = plain.play_again(&mut world);
            found.extend(self.audited(&world, Guarantee::Survives));
            let death = world.sites.death;
            report.engine_kills += usize::from(death.is_some_and(|it| it.victim == Victim::Engine));
            report.site_kills += usize::from(death.is_some_and(|it| it.victim == Victim::Site));
            report.not_crossed += usize::from(death.is_some_and(|it| it.has_lost));
            let when = death.map_or("the scenario was played again".into(), |it| it.to_string());
            self.note(report, &world, &when, found);
            (self.progress)(run + 1, runs);
        }
    }

    fn audited(&self, world: &World, guarantee: Guarantee) -> Option<Finding> {
        let audit = self.audit?;
        Some((guarantee, audit(&world.services.heard).err()?))
    }

    fn note(&self, report: &mut Report, world: &World, when: &str, found: Vec<Finding>) {
        for (guarantee, what) in found {
            if report.miss(guarantee).is_none() && !self.waived.contains(&guarantee) {
                let (when, ladder) = (when.to_owned(), world.ladder.to_string());
                report.misses.push(Miss { guarantee, what, when, ladder });
            }
        }
    }
}

fn kills_at(moments: &[Moment]) -> Vec<Kill> {
    let numbered = moments.iter().enumerate();
    numbered.flat_map(|(number, it)| it.victims().iter().map(move |who| (*who, number))).collect()
}

/// The run in which nothing died.
struct Plain<'a> {
    world: World<'a>,
    script: Vec<Played>,
    ends_at: Duration,
}

impl Plain<'_> {
    fn play_again(&self, world: &mut World) -> Vec<Finding> {
        let played = self.script.iter().try_for_each(|played| played.play(world, PATIENCE));
        if played.is_ok() {
            world.pass_until(self.ends_at);
        }
        let left_up = wind_down::hang_up(world);
        world.pass_until(world.now + AFTERMATH);
        let mut found = judge::mistakes(world);
        if played.is_ok() {
            found.extend(judge::told_twice(&self.world, world));
        }
        // What had not crossed is lost with a site by design, whatever the application does.
        if !world.sites.death.is_some_and(|death| death.has_lost) {
            match played {
                Ok(()) => found.extend(left_up.into_iter().chain(judge::lacks(&self.world, world))),
                Err(why) => found.push((Guarantee::Survives, why)),
            }
        }
        found
    }
}
