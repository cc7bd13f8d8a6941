//! The built-in applications, which follow the operator's applications in the chain. Only the
//! verification of callers and the call-back of an emergency call come first.
//!
//! Their names begin with `rehome.`, a prefix that the operator's applications cannot use. So an
//! operator's application named `ring` or `menu` does not collide with a built-in one.

use applications::call_back::CallBack;
use applications::conference::Conference;
use applications::menu::recording::Recorder;
use applications::mwi::Mwi;
use applications::redirect::Redirect;
use applications::switch::Codes;
use applications::transfer::Transfer;
use call::Setting;
use interface::host::Deployed;

use crate::Office;

/// Those that the configuration asks for, in the order in which a request passes them.
fn chain(office: &Office<'_>) -> Vec<Deployed> {
    let all: [Option<Deployed>; _] = [
        crate::sections::notifier::application(office).map(Deployed::of),
        crate::sections::switch::application(office).map(Deployed::of),
        crate::sections::menu::recorded::application(office).map(Deployed::of),
        // A user's lamp is on whichever of the others takes the call.
        crate::sections::notifier::lines(office).map(Deployed::of),
        // A menu sends its callers on to any of the others.
        office.menus.clone().map(Deployed::of),
        (!office.ring_group.is_empty()).then(|| groups(office)),
        (!office.call_queue.is_empty()).then(|| queues(office)),
        (!office.parking.is_empty()).then(|| parking(office)),
        // The number of a conference is no user's.
        (!office.conference.is_empty()).then(|| rooms(office)),
        // The phones of a user ring.
        crate::sections::ring::application(office).map(applications::ring::Ring::deployed),
        // Voicemail takes whom nobody has answered.
        crate::sections::voicemail::application(office).map(Deployed::of),
        // No request passes these two: the container calls them.
        office.file.notifier.as_ref().filter(|it| it.unsolicited_mwi).map(|_| Deployed::of(Mwi)),
        office
            .file
            .users
            .as_ref()
            .map(|_| Deployed::of(Transfer { has_relays: office.file.media.is_some() })),
    ];
    all.into_iter().flatten().collect()
}

fn groups(office: &Office<'_>) -> Deployed {
    Deployed::of(crate::sections::ring_group::application(office))
}

fn queues(office: &Office<'_>) -> Deployed {
    Deployed::of(crate::sections::call_queue::application(office))
}

fn parking(office: &Office<'_>) -> Deployed {
    Deployed::of(crate::sections::parking::application(office))
}

fn rooms(office: &Office<'_>) -> Deployed {
    let suffix = office.tenant_domain().into_iter().flat_map(|domain| ["@", domain]).collect();
    Deployed::of(Conference { rooms: office.conference.clone(), plan: office.plan, suffix })
}

/// The applications that have no objects. They still serve the callers of the last one that was
/// removed, and the operator's runs what the calls of a tenant's group, queue or lot share.
fn idle(office: &Office<'_>) -> impl Iterator<Item = Deployed> {
    let has_relays = office.file.media.is_some();
    let has_users = office.file.users.is_some();
    let all = [
        (has_users && office.ring_group.is_empty()).then(|| groups(office)),
        ((has_relays || has_users) && office.menus.is_none())
            .then(|| Deployed::of(applications::menu::Menus::default())),
        (has_relays && office.call_queue.is_empty()).then(|| queues(office)),
        (has_relays && office.parking.is_empty()).then(|| parking(office)),
        (has_relays && office.conference.is_empty()).then(|| rooms(office)),
    ];
    all.into_iter().flatten()
}

/// The call-back stands before all that could answer, but only during its hour.
fn install_call_back(office: &Office<'_>, setting: &mut Setting) {
    let emergency_calls = office.emergency_calls.clone();
    let deployed = Deployed::of(CallBack { emergency_calls, plan: office.plan });
    if office.emergency_calls.is_empty() {
        setting.retired.push(deployed);
    } else {
        setting.chain.insert(0, deployed);
    }
}

/// Adds them to the end of the chain, and the verification of callers to its beginning.
pub(crate) fn install(office: &Office<'_>, verification: Option<Deployed>, setting: &mut Setting) {
    let built_in = chain(office);
    if office.file.b2bua.as_ref().is_some_and(|b2bua| b2bua.early) {
        setting.early.extend(built_in.iter().map(|deployed| call::number_of(&deployed.name)));
    }
    // A call to the last code that was removed still needs its application.
    if office.file.why_no_objects().is_none() {
        let of_codes = [Deployed::of(Codes::default()), Deployed::of(Recorder::default())];
        let is_idle = |it: &Deployed| built_in.iter().all(|other| other.name != it.name);
        setting.retired.extend(of_codes.into_iter().filter(is_idle));
        install_call_back(office, setting);
    }
    setting.chain.extend(built_in);
    setting.retired.extend(idle(office));
    // All applications are to see what the verification has found, also those of the operator.
    if let Some(verification) = verification {
        if office.file.b2bua.as_ref().is_some_and(|b2bua| b2bua.early) {
            setting.early.insert(call::number_of(&verification.name));
        }
        setting.chain.insert(0, verification);
    }
    setting.packages.clone_from(&office.file.packages.0);
    // Behind a chain a call has a record of its own, from which the registrations are asked for.
    if let Some(registrar) = &office.file.registrar
        && office.file.users.is_none()
        && setting.chains_calls()
    {
        setting.chain.push(Deployed::of(Redirect { domains: registrar.resolved().domains }));
    }
}
