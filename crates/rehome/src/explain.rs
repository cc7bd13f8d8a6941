//! `rehome explain`: plays a call in memory, and tells its way in sentences.

mod dry_run;

use std::io::Write as _;
use std::path::PathBuf;

use node_config::offices::Catalog;
use node_config::sections::applications::Compiled;
use node_config::sections::b2bua::B2bua;
use node_config::sections::next_hops::NextHop;
use telephone::Number;

use dry_run::{End, Way};

pub(crate) const EXAMPLES: &str = "Examples:\n  \
    rehome explain --from alice 0170123456 --config office.toml\n  \
    rehome explain --from carrier +4930123456 --json";

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// What is dialled: a number, a name, or NAME@DOMAIN.
    number: String,
    /// Who dials: a user as NAME or NAME@DOMAIN, or a trunk or peer.
    #[arg(long, value_name = "WHO")]
    from: String,
    /// The file to try, which need not be applied. A host of a deployment needs none.
    #[arg(long, short)]
    config: Option<PathBuf>,
    /// Prints one JSON object.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &Arguments, compiled: &Compiled) -> Result<(), String> {
    match arguments.config.as_deref() {
        Some(file) if deployment::is_deployment(file) => {
            deployment::with_engine_of(file, compiled, |config| explain(arguments, config))
        }
        file => explain(arguments, crate::users::load(file, compiled)?),
    }
}

fn explain(arguments: &Arguments, config: node_config::Config) -> Result<(), String> {
    // A lone node makes its secret when it starts, and any will do for a call in memory.
    let config = config.with_generated_secret(node_config::secrets::Secret("01".repeat(32)));
    let number = Number::typed(&arguments.number, config.plan);
    let dialled = number.as_ref().map_or(&arguments.number[..], Number::keys);
    let mut catalog = node_stores::offices::Offices::open(&config)?.catalog;
    for mistake in catalog.unresolved() {
        eprintln!("warning: line {}: {}", mistake.line, mistake.what);
    }
    dry_run::forget_phones(&mut catalog);
    let way = dry_run::play(&catalog, &arguments.from, dialled)?;
    let text = match arguments.json {
        true => serde_json::json!(way).to_string(),
        false => sentences(&way, &catalog).join("\n"),
    };
    writeln!(std::io::stdout(), "{text}").map_err(|error| error.to_string())
}

fn sentences(way: &Way, catalog: &Catalog) -> Vec<String> {
    let mut all = Vec::new();
    if !way.not_run.is_empty() {
        all.push(format!(
            "Your applications were not run, and may decide otherwise: {}.",
            way.not_run.join(", ")
        ));
    }
    all.extend(way.switches.iter().map(|name| format!("It meets the switch {name}, which is on.")));
    all.extend(ringing(way));
    if let Some(trunk) = &way.trunk {
        all.push(format!("Its destination is the trunk {trunk}."));
    } else if let Some(index) = way.route {
        let office = catalog.built(way.tenant.as_deref().unwrap_or(office::OPERATOR)).office;
        let b2bua = office.and_then(|office| office.b2bua);
        all.push(route(index, b2bua.as_ref()));
        all.extend(b2bua.and_then(|b2bua| table(index, &b2bua)));
    }
    all.extend(choice(way));
    all.push(match &way.end {
        End::Sent { uri, from } => format!("It is sent to {uri}, from {from}."),
        End::Taken { by } if !by.starts_with("rehome.") => {
            format!("It goes to your application {by}.")
        }
        End::Taken { by } => format!("It is answered by {by}."),
        End::Switched { switch, on: None } => format!("It toggles the switch {switch}."),
        End::Switched { switch, on: Some(true) } => format!("It turns the switch {switch} on."),
        End::Switched { switch, on: Some(false) } => format!("It turns the switch {switch} off."),
        End::Refused { status: 480, .. } if !way.rings.is_empty() => "It is refused.".into(),
        End::Refused { status, reason } => format!("It is refused: {status} {reason}."),
    });
    if let End::Refused { status: 403, reason } = &way.end
        && !reason.starts_with("Tenant ")
        && way.rings.is_empty()
    {
        all.push(format!("The caller may dial {:?}.", way.may_dial));
    }
    all
}

fn choice(way: &Way) -> Vec<String> {
    let mut all = Vec::new();
    if let Some(service) = &way.asks {
        all.push(format!("The service {service} was not asked, and may name other trunks."));
    }
    if !way.trunks.is_empty() {
        let names = way.trunks.iter().map(|trunk| match trunk.weight {
            Some(weight) => format!("{} (weight {weight})", trunk.name),
            None => trunk.name.clone(),
        });
        all.push(format!(
            "The trunks for this number are: {}.",
            names.collect::<Vec<_>>().join(", ")
        ));
    }
    all
}

fn ringing(way: &Way) -> Vec<String> {
    let (before, in_group) = way.rings.split_at(way.group_at.unwrap_or(way.rings.len()));
    let in_turn = |user| format!("It rings {user}. If no phone takes it:");
    let mut all: Vec<_> = before.iter().map(in_turn).collect();
    if way.group_at.is_some() {
        all.push(
            "A group rings its members by its `strategy`, and then tries its `otherwise`.".into(),
        );
    }
    if let Some((last, others)) = in_group.split_last() {
        all.extend(others.iter().map(|user| format!("It rings {user}.")));
        all.push(in_turn(last));
    }
    all
}

fn route(index: usize, b2bua: Option<&B2bua>) -> String {
    let names = |hop: &NextHop| match hop {
        NextHop::One(name) => name.clone(),
        NextHop::InOrder(all) => all.join(", then "),
        NextHop::ByWeight(_) => format!("{}, by weight", hop.texts().join(" or ")),
    };
    match (b2bua.and_then(|it| it.routes.get(index)), b2bua.and_then(|it| it.next_hop.as_ref())) {
        (Some(route), _) => {
            let when = route.user_prefix.as_deref().or(route.domain.as_deref()).unwrap_or_default();
            format!("Route {}, for {when:?}, leads to {}.", index + 1, names(&route.next_hop))
        }
        (None, Some(hop)) => {
            format!("The default route leads to {}.", names(hop))
        }
        (None, None) => "No route matches, and there is no default route.".into(),
    }
}

fn table(index: usize, b2bua: &B2bua) -> Option<String> {
    let name = b2bua.routes.get(index).map_or(&b2bua.table, |route| &route.table).as_ref()?;
    Some(format!("A prefix in the table {name} counts before that."))
}
