//! The sections of applications, as a program with `prepaid`, `screening` and a servlet reads them.

use std::sync::Arc;

use interface::host::{Deployed, Runs, WhenAway};
use interface::{Application, Begin, Call, Refused, Request};
use serde::Deserialize;

use super::*;

#[derive(Deserialize)]
struct Prepaid {
    cents: u32,
    tenant: Option<u32>,
}

impl Application for Prepaid {
    const NAME: &'static str = "prepaid";
    const SERVICES: &'static [&'static str] = &["billing"];
    type Settings = Self;
    type State = ();

    fn new(settings: Self) -> Result<Self, String> {
        if settings.cents == 0 || settings.tenant == Some(0) {
            Err("calls would be free".into())
        } else {
            Ok(settings)
        }
    }

    fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Next)
    }
}

struct Screening;

impl Application for Screening {
    const NAME: &'static str = "screening";
    type Settings = ();
    type State = ();

    fn new((): ()) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Pass)
    }
}

struct Busy;

impl servlet::Application for Busy {
    fn name(&self) -> &str {
        "busy"
    }

    fn on_initial_request(
        &self,
        _: &mut servlet::Cx<'_>,
        _: &sip_message::Request,
    ) -> servlet::Decision {
        servlet::Decision::Respond(servlet::Reply::new(sip_message::StatusCode::BUSY_HERE))
    }
}

const URL: &str = "url = \"http://127.0.0.1:8000/\"\n";
const PREPAID: &str =
    "[service.billing]\nurl = \"http://127.0.0.1:9000/\"\n[application.prepaid]\ncents = 1\n";

fn checked(text: &str) -> Checked {
    let mut compiled = Compiled::default();
    compiled.add::<Screening>();
    compiled.add::<Prepaid>();
    compiled.add_servlet(Arc::new(Busy));
    parse_with("site.toml", text, None, &compiled)
}

fn setting(more: &str) -> call::Setting {
    let (config, _) = checked(&(whole() + more)).unwrap();
    crate::cores::engine(
        &config,
        vocab::EngineId(1),
        1,
        crate::cores::view(&config, 1),
        Default::default(),
    )
    .setting
}

fn names(list: &[Deployed]) -> Vec<&str> {
    list.iter().map(|deployed| &*deployed.name).collect()
}

#[test]
fn the_chain_is_the_program_and_then_the_file_unless_an_order_is_given() {
    let more = format!(
        "{PREPAID}early = true\n[application.z]\n{URL}when_away = \"go_on\"\n[application.a]\n{URL}"
    );
    let plain = setting(&more);
    assert_eq!(names(&plain.chain), ["screening", "prepaid", "z", "a"]);
    assert_eq!(plain.early, [call::number_of("prepaid")].into());
    assert!(matches!(plain.chain[2].runs, Runs::Remote(z) if z.when_away == WhenAway::GoOn));
    let ordered = setting(&(more + "[applications]\norder = [\"a\", \"prepaid\"]\n"));
    assert_eq!(names(&ordered.chain), ["a", "prepaid"]);
    assert_eq!(names(&ordered.retired), ["screening", "z"]);
    assert_eq!(ordered.servlets.len(), 1);
}

#[test]
fn numbers_and_a_tenant_limit_any_application_that_has_no_such_setting() {
    let more = format!(
        "{PREPAID}numbers = ['1']\ntenant = 7\n[application.screening]\nnumbers = []\n\
         [application.all]\n{URL}[application.theirs]\n{URL}tenant = 'T.test'\n\
         [registrar]\ndomains = ['own.test']\n[users]\nhome_prefixes = ['0']\n\
         [[tenant]]\ndomain = 't.test'\n"
    );
    let own = setting(&more);
    let counts = |office: &call::Setting| {
        ["prepaid", "screening", "all", "theirs"]
            .map(|name| office.reaches.get(name)?.numbers.as_ref().map(Vec::len))
    };
    assert_eq!(counts(&own), [Some(1), Some(0), None, Some(0)]);
    assert_eq!(counts(&own.tenants["t.test"]), [Some(0), Some(0), None, None]);
    assert!(own.skipped_in_emergency.contains("theirs"));
    for (right, wrong) in
        [("T.test", "own.test"), ("['1']", "['sip:1@x']"), ("['1']", "['112']"), ("= 7", "= 0")]
    {
        assert!(checked(&(whole() + &more.replace(right, wrong))).is_err(), "{wrong}");
    }
}

#[test]
fn an_application_that_is_left_out_needs_neither_settings_nor_services() {
    let none = "[applications]\norder = []\nservlets = []\n";
    assert!(setting(none).chain.is_empty() && setting(none).servlets.is_empty());
    compare_golden("applications_left_out", checked(&(whole() + none)));
}

#[test]
fn calls_are_not_said_to_be_refused_where_an_application_takes_them() {
    let (_, warnings) =
        checked(&format!("{}{PREPAID}", whole().split("[b2bua]").next().unwrap())).unwrap();
    assert!(warnings.iter().all(|warning| !warning.what.contains("refused")), "{warnings:?}");
}

#[test]
fn a_state_process_spills_by_the_names_of_applications_that_it_lacks() {
    let more = "[tier]\nlisten = \"127.0.0.1:9000\"\n[database]\nurl = \"sqlite\"\n\
                [spill]\napplication.prepaid = \"never\"\n";
    let (config, _) = parse("site.toml", &(whole() + PREPAID + more), Some(Role::State)).unwrap();
    let spill = crate::cores::replica(&config, 1, None).spill.unwrap();
    assert_eq!(
        spill.after_by_application,
        [(call::number_of("prepaid"), SpillAfter::Never)].into()
    );
}

#[test]
fn mistakes_in_sections_are_told_with_line_and_remedy() {
    let mut seen = BTreeMap::new();
    let mut candidates = (0..).map(|n| format!("a{n}"));
    let twins = candidates.find_map(|n| Some((seen.insert(call::number_of(&n), n.clone())?, n)));
    let (one, other) = twins.unwrap();
    let names = ["redirect", "\"a b\"", &one, &other].map(|n| format!("[application.{n}]\n{URL}"));
    let order = "[applications]\norder = [\"prepaid\",\n\"prepaid\",\n\"screning\",\n\"b2bua\"]\n";
    let http = format!(
        "[application.a]\nurl = \"127.0.0.1:8000\"\nwithin_ms = 0\nmethods = [\"bye\"]\n\
         secret = \" \"\ntoken_file = \"/nowhere\"\ntold_per_s = 0\n\
         [application.b]\n{URL}events = [\"answerd\"]\n"
    );
    for (name, more) in [
        ("renamed", "[application.pre-paid]\ncents = 1\n".into()),
        ("no_service", "[application.prepaid]\ncents = 1\n".into()),
        ("refused", PREPAID.replace("= 1", "= 0")),
        ("type", PREPAID.replace("= 1", "= \"one\"")),
        ("keys", format!("{PREPAID}erly = true\n[application.busy]\nloud = true\n")),
        ("no_table", format!("[application]\norder = []\n{PREPAID}")),
        ("names", format!("{PREPAID}{}", names.concat())),
        ("order", format!("{PREPAID}{order}")),
        ("http", format!("{PREPAID}{http}")),
    ] {
        compare_golden(&format!("applications_{name}"), checked(&(whole() + &more)));
    }
}

#[test]
fn pages_keep_off_the_console_and_only_a_deployment_hosts_code() {
    let (config, _) = checked(&(whole() + PREPAID)).unwrap();
    let console = config.admin.as_ref().unwrap().listen.port();
    let web =
        |port, name| format!("[web]\nlisten = '127.0.0.2:{port}'\napplications = ['{name}']\n");
    let file = |more: &str| checked(&(whole() + PREPAID + more));
    assert!(file(&web(3_020, "screening")).is_ok());
    for (more, expected) in [
        (web(console, "screening"), "the origin of the console"),
        (web(3_020, "other"), "no application `other`"),
        (web(3_020, "busy"), "does not hear the event `web`"),
        (web(3_020, "screening") + "key = 'a.key'", "need each other"),
        ("[application.a]\nhosted = true".into(), "only the hosts of `rehome init`"),
        (format!("[application.a]\nhosted = true\n{URL}"), "both `url` and `hosted`"),
    ] {
        let mistakes = file(&more).unwrap_err();
        assert!(mistakes.iter().any(|it| it.what.contains(expected)), "{mistakes:?}");
    }
}
