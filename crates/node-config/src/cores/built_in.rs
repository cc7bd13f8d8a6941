//! The built-in applications, which follow the operator's applications in the chain. Only the
//! verification of callers comes first.
//!
//! Their names begin with `rehome.`, a prefix that the operator's applications cannot use. So an
//! operator's application named `ring` or `menu` does not collide with a built-in one.

use applications::conference::Conference;
use applications::mwi::Mwi;
use applications::redirect::Redirect;
use applications::transfer::Transfer;
use call::Setting;
use interface::host::Deployed;

use crate::Config;

/// Those that the configuration asks for, in the order in which a request passes them.
fn chain(config: &Config) -> Vec<Deployed> {
    let all: [Option<Deployed>; _] = [
        crate::sections::notifier::application(config).map(Deployed::of),
        // A user's lamp is on whichever of the others takes the call.
        crate::sections::notifier::lines(config).map(Deployed::of),
        // A menu sends its callers on to any of the others.
        config.menus.clone().map(Deployed::of),
        (!config.call_queue.is_empty()).then(|| queues(config)),
        // The number of a conference is no user's.
        (!config.conference.is_empty()).then(|| rooms(config)),
        // The phones of a user ring.
        crate::sections::ring::application(config).map(applications::ring::Ring::deployed),
        // Voicemail takes whom nobody has answered.
        crate::sections::voicemail::application(config).map(Deployed::of),
        // No request passes these two: the container calls them.
        config.notifier.as_ref().filter(|it| it.unsolicited_mwi).map(|_| Deployed::of(Mwi)),
        config
            .users
            .as_ref()
            .map(|_| Deployed::of(Transfer { has_relays: config.media.is_some() })),
    ];
    all.into_iter().flatten().collect()
}

fn queues(config: &Config) -> Deployed {
    Deployed::of(crate::sections::call_queue::application(config))
}

fn rooms(config: &Config) -> Deployed {
    let suffix = config.of_tenant.iter().flat_map(|domain| ["@", domain]).collect();
    Deployed::of(Conference { rooms: config.conference.clone(), plan: config.plan, suffix })
}

/// The applications that have no objects. They still serve the callers of the last one that was
/// removed, and the operator's runs the lines of the tenants' queues.
fn idle(config: &Config) -> impl Iterator<Item = Deployed> {
    let all = [
        config.menus.is_none().then(|| Deployed::of(applications::menu::Menus::default())),
        config.call_queue.is_empty().then(|| queues(config)),
        config.conference.is_empty().then(|| rooms(config)),
    ];
    all.into_iter().flatten()
}

/// Adds them to the end of the chain, and the verification of callers to its beginning.
pub(crate) fn install(config: &Config, verification: Option<Deployed>, setting: &mut Setting) {
    let built_in = chain(config);
    if config.b2bua.as_ref().is_some_and(|b2bua| b2bua.early) {
        setting.early.extend(built_in.iter().map(|deployed| call::number_of(&deployed.name)));
    }
    setting.chain.extend(built_in);
    if config.media.is_some() {
        setting.retired.extend(idle(config));
    }
    // All applications are to see what the verification has found, also those of the operator.
    if let Some(verification) = verification {
        if config.b2bua.as_ref().is_some_and(|b2bua| b2bua.early) {
            setting.early.insert(call::number_of(&verification.name));
        }
        setting.chain.insert(0, verification);
    }
    setting.packages.clone_from(&config.packages.0);
    // Behind a chain a call has a record of its own, from which the registrations are asked for.
    if let Some(registrar) = &config.registrar
        && config.users.is_none()
        && setting.chains_calls()
    {
        setting.chain.push(Deployed::of(Redirect { domains: registrar.resolved().domains }));
    }
}
