//! The stage itself: which rules hold for a request, by who has sent it.
//!
//! A request that has to wait is left as it came, and is judged again from the beginning.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use interface::identity::{self, Identity};
use interface::privacy::Privacy;
use sip_message::{HeaderName, Headers, Method, NameAddr, Request, StatusCode, Uri};
use vocab::{Instant, LabelKind, Peer, TokenSecret};

use crate::claims;
use crate::config::{Config, WrongFrom};
use crate::destination::{Dialled, allows};
use crate::emergency::{self, Strangers};
use crate::known::{Known, Nearness};
use crate::login::Login;
use crate::numbers::{self, Owners};
use crate::parties::replacing_headers;
use crate::pbx::Customer;
use crate::peers::TrustedPeer;
use crate::quota;
use crate::sender::sender;
use crate::stats::Stats;
use crate::user::{Bounds, Name, User};
use crate::verdict::{Admitted, Arrived, Quota, Refusal, Stop, forbidden};

/// For how many seconds at most a REGISTER is remembered. After that its record tells of it.
const REGISTERED_S_MAX: u32 = 3_600;

/// So many destinations of an office may hand one call on. More are taken for a loop.
const HOPS_MAX: u8 = 10;

/// The admission stage of one engine.
pub struct Admission {
    /// While a request of a tenant is judged, these are the tenant's rules.
    config: Arc<Config>,
    login: Login,
    known: Known,
    strangers: Strangers,
    /// The user whose password the last first request has proven.
    proven: Option<Arc<User>>,
}

impl Admission {
    /// A stage that knows nobody yet.
    #[must_use]
    pub fn new(config: Config, secret: &TokenSecret) -> Self {
        let config = Arc::new(config);
        Self {
            login: Login::new(config.clone(), secret.clone()),
            known: Known::new(secret.clone()),
            strangers: Strangers::default(),
            proven: None,
            config,
        }
    }

    /// Takes other rules, and remembers nonces, wrong passwords and phones. The life of a nonce and
    /// the wait after wrong passwords must be as before. The tenants stay as they are.
    pub fn change(&mut self, mut config: Config) {
        self.edit(|old| {
            config.take_tenants_of(old);
            *old = config;
        });
    }

    /// Adds or replaces the admission rules of a tenant; `None` removes them.
    pub fn set_tenant(&mut self, domain: &str, rules: Option<Arc<Config>>) {
        if rules.is_none() && self.config.tenants.contains_key(domain) {
            self.known.forget_phones_of(domain);
        }
        self.edit(|all| all.set_tenant(domain, rules));
    }

    /// The login lets go of the rules first, so that they are changed without a copy.
    fn edit(&mut self, edit: impl FnOnce(&mut Config)) {
        self.login.change(Arc::default());
        edit(Arc::make_mut(&mut self.config));
        self.login.change(self.config.clone());
    }

    /// Takes a rotated secret, which has the naming key of the one before.
    pub fn set_secret(&mut self, secret: &TokenSecret) {
        self.login.set_secret(secret);
    }

    /// The answer to [`Question::WhoIs`](crate::Question::WhoIs).
    pub fn is(&mut self, now: Instant, name: &Name, user: Option<Arc<User>>) {
        self.known.note_user(now, name, user);
    }

    /// The source that the last request has made wait for its wrong passwords.
    pub fn take_guesser(&mut self) -> Option<crate::Guesser> {
        self.login.take_guesser()
    }

    /// Who has sent the first request that was judged last, if that is a user or a trusted peer.
    pub fn take_sender(&mut self, request: &Request, source: SocketAddr) -> Option<Identity> {
        let mut sender = Identity::default();
        if let Some(user) = self.proven.take() {
            let uri = user.own_name().uri();
            sender.tenant = self.config.tenant_at(&uri).and_then(|rules| rules.tenant.clone());
            sender.user = Some(uri.to_string());
            sender.is_proven = true;
        } else if self.is_open_to(source) {
            sender.peer = Some(self.config.peers.at(source)?.name.clone());
            sender.is_private = Privacy::of(&request.headers).withholds_number();
        } else {
            return None;
        }
        Some(sender)
    }

    /// Forgets what the directory has said of a user, so that the next request asks again.
    pub fn forget(&mut self, name: &Name) {
        self.known.forget_user(name);
    }

    /// The user that an address names, if it is of a domain of ours.
    #[must_use]
    pub fn name_of(&self, address: &Uri) -> Option<Name> {
        self.config.tenant_at(address).unwrap_or(&self.config).name_of(address)
    }

    /// The user who is to pay for a leg that has waited `since` then, if there is such a user.
    ///
    /// # Errors
    /// When the directory has to be asked, or has not answered in time.
    pub fn payer(
        &self,
        uri: &Uri,
        since: Instant,
        now: Instant,
    ) -> Result<Option<Arc<User>>, Stop> {
        let Some(name) = self.name_of(uri) else { return Ok(None) };
        let source = vocab::HAIRPIN;
        let asked = Arrived {
            now,
            wall_s: 0,
            since,
            source,
            is_secure: false,
            id: 0,
            is_for_a_dialog: false,
        };
        self.known.user(&asked, &name, &mut Stats::default())
    }

    /// The user who will answer the challenge of a REGISTER. If the directory is asked at once,
    /// that answer does not have to wait, and is judged only once.
    #[must_use]
    pub fn expected_after(&self, register: &Request) -> Option<Name> {
        self.name_of(&register.headers.to().ok()?.uri)
    }

    /// The answer to [`Question::WhereIs`](crate::Question::WhereIs).
    pub fn is_at(&mut self, now: Instant, name: &Name, sources: &[SocketAddr]) {
        self.known.note_reading(now, name, sources);
    }

    /// As [`Peers::recognise`](crate::Peers::recognise).
    #[must_use]
    pub fn recognise(&self, sender: Peer, request: Option<&Headers>) -> Peer {
        self.config.peers.recognise(sender, request)
    }

    /// Whether what this address begins passes without a password.
    #[must_use]
    pub fn is_open_to(&self, source: SocketAddr) -> bool {
        match self.config.peers.at(source) {
            Some(peer) => !(peer.is_for_phones && self.config.has_users()),
            None => !self.config.has_users() && !self.config.is_for_peers_only,
        }
    }

    /// Removes from any message what its sender is not believed, and credentials that are for us.
    pub fn clean(&self, headers: &mut Headers, source: SocketAddr) {
        if self.config.peers.at(source).is_none_or(|peer| !peer.is_believed()) {
            claims::disbelieve(headers, source == vocab::HAIRPIN);
        }
        claims::consume_credentials(headers, &self.config);
    }

    /// Judges a request that begins something. One that passes has its identity written into it.
    ///
    /// # Errors
    /// When it is refused, or has to wait.
    pub fn judge(
        &mut self,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<Admitted, Stop> {
        self.proven = None;
        let admitted = self.as_its_tenant(request, arrived, |stage, request| {
            stage.judge_first(request, arrived, stats)
        })?;
        if request.method == Method::Invite {
            request.headers.remove(&identity::DIALLED_HEADER);
        }
        // A trunk, or a menu without a number, is for no caller and no transferor to choose.
        let dialled_by = admitted.identity.dialled_by.as_deref();
        if request.uri.has_param(identity::KIND)
            && dialled_by.is_none_or(|application| application == identity::TRANSFER)
        {
            request.uri = request.uri.without_param(identity::KIND);
        }
        Ok(admitted)
    }

    fn as_its_tenant<T>(
        &mut self,
        request: &mut Request,
        arrived: &Arrived,
        judge: impl FnOnce(&mut Self, &mut Request) -> Result<T, Stop>,
    ) -> Result<T, Stop> {
        let all = self.config.clone();
        // The trunk of a tenant may come a moment before its tenant, and outlast it.
        let of =
            |domain: String| all.tenants.get(&domain).ok_or_else(|| forbidden("Tenant Is Gone"));
        let rules = if Peer::from(arrived.source).is_hairpin() {
            all.tenant_of_hairpin(request).map(of).transpose()?
        } else if !all.has_users() {
            None
        } else if request.method != Method::Register && self.is_open_to(arrived.source) {
            all.tenant_of_peer(request, arrived)?.map(of).transpose()?
        } else if all.tenants.is_empty() {
            None
        } else {
            all.claimed_domain(request, arrived, &self.known).and_then(|it| all.tenants.get(it))
        };
        let Some(rules) = rules else { return judge(self, request) };
        self.go_by(rules.clone());
        let verdict = judge(self, request);
        self.go_by(all);
        verdict
    }

    fn go_by(&mut self, config: Arc<Config>) {
        self.login.change(config.clone());
        self.config = config;
    }

    fn judge_first(
        &mut self,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<Admitted, Stop> {
        if Peer::from(arrived.source).is_hairpin() {
            return self.of_hairpin(request, arrived, stats);
        }
        let config = self.config.clone();
        let peer = config.peers.sender_of(request, arrived.source, config.tenant.as_deref());
        let peer = peer.as_deref();
        let is_open = self.is_open_to(arrived.source);
        if let Some(peer) = peer {
            if let Some(trunk) = &peer.trunk {
                trunk.check_transport(request, arrived)?;
            }
            self.read_numbers_of(peer, request, arrived)?;
        }
        let came = Customer::claims_in(request, peer, &config);
        let emergency = emergency::number(request, arrived, &config, &self.known)?;
        // The REGISTER of an IMS core tells of a registration there, and makes none here.
        let is_ims = peer.is_some_and(|peer| peer.is_ims);
        let mut admitted = if request.method == Method::Register && config.has_users() && !is_ims {
            self.register(request, arrived, stats)?
        } else if is_open {
            self.of_peer(request, peer, emergency.is_some(), arrived)?
        } else if let Some(number) = emergency {
            self.in_emergency(number, request, arrived, stats)?
        } else {
            self.of_user(request, arrived, stats)?
        };
        let identity = &mut admitted.identity;
        identity.tenant.clone_from(&config.tenant);
        identity.peer = peer.map(|peer| peer.name.clone());
        identity.source = Some(arrived.source.ip().to_canonical());
        identity.is_emergency = emergency.is_some();
        identity.is_call_back = emergency::is_call_back(request, peer, arrived, &config);
        identity.is_barred &= !identity.is_emergency && !arrived.is_for_a_dialog;
        stats.emergencies += u64::from(identity.is_emergency);
        if let Some(number) = emergency.filter(|_| !is_open || !request.uri.is_sip())
            && !(is_ims && request.uri.scheme().eq_ignore_ascii_case(b"tel"))
            && let of_host = self.known.domain_at(arrived.now, sender(request, arrived, &config))
            && let domain = emergency::domain(request, identity, of_host, &config)
            && let Some(uri) = emergency::uri(number, domain, &config)
        {
            request.uri = uri;
        }
        self.straighten(request, arrived, is_open);
        if let Some(came) = came
            && let Some(customer) = Customer::of(&admitted, peer, &config)
        {
            customer.vouch(&came, request, &mut admitted);
        }
        let identity = &mut admitted.identity;
        claims::assert(&mut request.headers, identity, admitted.asserted.take());
        if identity.is_emergency {
            let sender = sender(request, arrived, &config);
            emergency::locate(&mut request.headers, identity, Some(sender), &config);
        }
        if identity.is_proven {
            self.login.write_fingerprint(request);
        }
        if is_ims {
            crate::ims::session(request).write(&mut request.headers);
        }
        quota::add(&mut admitted, request, arrived, &config);
        Ok(admitted)
    }

    /// Takes from a first request what its sender may not choose or claim.
    fn straighten(&self, request: &mut Request, arrived: &Arrived, is_open: bool) {
        if let Some(uri) = self.config.at_edge(&request.uri) {
            request.uri = uri;
        }
        if !is_open {
            claims::forget_routes(&mut request.headers);
            claims::align_to(request, arrived.is_for_a_dialog, &self.config);
        }
        self.clean(&mut request.headers, arrived.source);
    }

    /// Puts the numbers of a request from a trunk where and how the engine expects them.
    fn read_numbers_of(
        &self,
        peer: &TrustedPeer,
        request: &mut Request,
        arrived: &Arrived,
    ) -> Result<(), Stop> {
        let Some(trunk) = &peer.trunk else { return Ok(()) };
        trunk.read_numbers(request, self.config.plan);
        let meant = if peer.is_pbx && !arrived.is_for_a_dialog {
            self.config.dialled_by_pbx(&request.uri)
        } else {
            let of_owner = self.owners(arrived).called_by_trunk(&request.uri)?;
            of_owner.or_else(|| self.config.account_in_our_domain(trunk, &request.uri))
        };
        if let Some(uri) = meant {
            request.uri = uri;
        }
        Ok(())
    }

    /// Judges a request within a dialog, an ACK or a CANCEL. Their dialog or transaction vouches
    /// for them, but a trunk that follows a REFER makes a new call at our cost.
    ///
    /// # Errors
    /// When it is refused, or has to wait.
    pub fn judge_within(
        &mut self,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<(), Stop> {
        // Only a REFER that another call has passed through the hairpin has an identity already.
        if request.method == Method::Refer
            && !self.is_open_to(arrived.source)
            && !request.headers.contains(&identity::HEADER)
        {
            self.as_its_tenant(request, arrived, |stage, refer| {
                stage.judge_refer(refer, arrived, stats)
            })?;
        }
        self.clean(&mut request.headers, arrived.source);
        Ok(())
    }

    fn judge_refer(
        &mut self,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<(), Stop> {
        let target = referred_to(request)?;
        let mut identity = Identity { is_barred: true, ..Identity::default() };
        if !self.config.is_ours(&target) || Dialled::by(&target) != Dialled::Name {
            let ((name, _), admitted) = self.reach(request, &target, arrived, stats)?;
            if admitted.identity.is_barred
                && let Some(uri) = self.attended(request, &target, &name.domain, arrived, stats)?
            {
                request.headers.set(HeaderName::ReferTo, format!("<{uri}>"));
            }
            identity = admitted.identity;
        }
        identity.write(&mut request.headers);
        Ok(())
    }

    /// What an attended transfer may name in place of a target that its sender may not dial. In a
    /// proxied call that target is a colleague's own Contact (RFC 5589 §7.3).
    fn attended(
        &self,
        refer: &Request,
        target: &Uri,
        domain: &str,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<Option<String>, Stop> {
        let Some(headers) = replacing_headers(refer, target) else { return Ok(None) };
        let ip = target.host().and_then(|host| host.ip());
        let address = ip.map(|ip| SocketAddr::new(ip, target.port().unwrap_or(5060)));
        let registered = address.and_then(|it| self.known.user_at(arrived.now, it));
        let registered = registered.map(User::own_name).filter(|name| name.domain == domain);
        let named = target.decoded_user().and_then(|user| Name::new(&user, domain));
        for colleague in named.into_iter().chain(registered) {
            let uri = colleague.uri();
            // A carrier that follows the REFER must find no number in it that it would dial.
            let is_harmless = Dialled::by(&uri) == Dialled::Name
                || Dialled::by(&uri).number().is_some_and(|number| self.config.is_short(number));
            if is_harmless && self.known.user(arrived, &colleague, stats)?.is_some() {
                return Ok(Some(format!("{uri}?{headers}")));
            }
        }
        Ok(self.config.attended(refer, target))
    }

    fn owners<'a>(&'a self, arrived: &'a Arrived) -> Owners<'a> {
        Owners { config: &self.config, known: &self.known, arrived }
    }

    /// Another call has said who this is. A transfer counts against the bounds of its user.
    fn of_hairpin(
        &self,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<Admitted, Stop> {
        let config = &*self.config;
        let identity = Identity::of(&request.headers).filter(|it| it.dialled_by.is_some());
        let mut identity = identity.ok_or_else(|| forbidden("Not From A Call"))?;
        emergency::judge_hairpin(request, &mut identity, arrived, config, &self.known)?;
        identity.is_barred &= !identity.is_emergency && !arrived.is_for_a_dialog;
        if identity.hops > HOPS_MAX && !identity.is_emergency {
            return Err(Refusal::new(StatusCode::LOOP_DETECTED, "Forwarding Loop").into());
        }
        claims::note_privacy(&mut request.headers, &mut identity);
        identity.has_entered = identity.tenant != config.tenant;
        identity.tenant.clone_from(&config.tenant);
        let mut admitted = Admitted::default();
        if let Some(uri) = identity.user.as_ref().filter(|_| identity.is_proven) {
            let name = uri.parse().ok().and_then(|uri| config.name_of(&uri));
            let name = name.ok_or_else(|| forbidden("User Is Of Another Tenant"))?;
            let user = self.known.user(arrived, &name, stats)?;
            let user = user.ok_or_else(|| forbidden("User Is Gone"))?;
            let number = config.pbx_of(&name).map_or(&user.number, |pbx| &pbx.number);
            let number = number.as_ref().map(|it| format!(", <tel:{it}>")).unwrap_or_default();
            request.headers.set(HeaderName::PAssertedIdentity, format!("<{uri}>{number}"));
            let is_counted = user.bounds != Bounds::default() && !identity.is_emergency;
            admitted
                .quotas
                .extend(is_counted.then(|| Quota::new(LabelKind::User, uri, user.bounds)));
        }
        if identity.is_emergency {
            let sender = identity.source.map(|ip| SocketAddr::new(ip, 0));
            emergency::locate(&mut request.headers, &identity, sender, config);
        }
        identity.write(&mut request.headers);
        Ok(Admitted { identity, ..admitted })
    }

    fn of_peer(
        &self,
        request: &Request,
        peer: Option<&TrustedPeer>,
        is_emergency: bool,
        arrived: &Arrived,
    ) -> Result<Admitted, Stop> {
        let Some(peer) = peer else { return Ok(Admitted::default()) };
        let mut is_barred = !is_emergency && !self.config.lets_peer_dial(peer, &request.uri);
        if is_barred
            && peer.is_pbx
            && let Some(domain) = self.config.domains.first()
        {
            let dial = peer.dial.as_deref().unwrap_or_default();
            is_barred = !self.owners(arrived).is_open_service(&request.uri, domain, dial)?;
        }
        let asserted = claims::asserted(&request.headers);
        let identity = Identity { asserted, is_barred, ..Identity::default() };
        Ok(Admitted { identity, bounds: peer.bounds, ..Admitted::default() })
    }

    /// The user who has sent a request that is no emergency call.
    fn prove(
        &mut self,
        request: &Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<(Name, Arc<User>), Stop> {
        let (name, user) = self.log_in(request, arrived, stats)?;
        if user.is_locked {
            stats.locked += 1;
            return Err(forbidden("User Is Locked"));
        }
        Ok((name, user))
    }

    fn log_in(
        &mut self,
        request: &Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<(Name, Arc<User>), Stop> {
        if !self.config.has_users() {
            stats.not_peers += 1;
            return Err(forbidden("Not A Known Peer"));
        }
        let (name, user) = self.login.prove(request, arrived, &mut self.known, stats)?;
        self.proven = Some(user.clone());
        Ok((name, user))
    }

    /// RFC 3261 §10.3, steps 3 and 4.
    fn register(
        &mut self,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<Admitted, Stop> {
        let (name, user) = self.prove(request, arrived, stats)?;
        let config = &*self.config;
        let to = request.headers.parsed_to().map(|to| &to.uri);
        if to.and_then(|to| config.name_of(to)).as_ref() != Some(&name) {
            stats.wrong_from += 1;
            return Err(forbidden(match to.and_then(|to| config.domain_of(to)) {
                Some(_) => "To Is Not The User",
                None => "Domain Is Not Served Here",
            }));
        }
        // Phones with a setting for the registrar write its address here, and the domain in To.
        if request.uri.is_sip() && config.domain_of(&request.uri) != Some(name.domain.as_str()) {
            let secure =
                request.uri.is_sips().then(|| format!("sips:{}", name.domain).parse().ok());
            request.uri =
                secure.flatten().unwrap_or_else(|| Uri::sip(None, name.domain.as_str(), None));
        }
        // It ends here, so none of its credentials need be read again to see whose they are.
        request.headers.remove(&HeaderName::Authorization);
        if !is_from_its_to(&request.headers) {
            claims::check_from(&mut request.headers, &name, (config, config.wrong_from), stats)?;
        }
        if let Some(time) = registers_for(&request.headers) {
            self.known.note_phone(&name, sender(request, arrived, config), arrived.now + time);
        }
        Ok(proven(&name, &user))
    }

    fn of_user(
        &mut self,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<Admitted, Stop> {
        let mut with_area = None;
        let target = match request.method {
            Method::Invite | Method::Message if !arrived.is_for_a_dialog => {
                with_area = self.config.with_area_code(&request.uri);
                Some(with_area.as_ref().unwrap_or(&request.uri).clone())
            }
            Method::Refer => Some(referred_to(request)?),
            _ => None,
        };
        let before = *stats;
        let ((name, user), mut admitted) = match target {
            Some(target) => self.reach(request, &target, arrived, stats)?,
            None => {
                let (name, user) = self.prove(request, arrived, stats)?;
                let admitted = proven(&name, &user);
                ((name, user), admitted)
            }
        };
        let meant = self.owners(arrived).meant_by(request, &name.domain);
        if let Some(uri) = meant.inspect_err(|_| *stats = before)?.or(with_area) {
            request.uri = uri;
        }
        let config = &*self.config;
        if request.method == Method::Invite && config.pbx_of(&name).is_some() {
            // The From of a PBX is compared with its blocks, by `Customer::vouch`.
            return Ok(admitted);
        }
        admitted.asserted = numbers::asserted(&mut request.headers, &user, config);
        claims::check_from(&mut request.headers, &name, (config, config.wrong_from), stats)?;
        Ok(admitted)
    }

    /// Finds the user who sent a request, if that user may reach the target.
    fn reach(
        &mut self,
        request: &Request,
        target: &Uri,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<((Name, Arc<User>), Admitted), Stop> {
        let before = *stats;
        let (name, user) = self.prove(request, arrived, stats)?;
        let mut admitted = proven(&name, &user);
        let mut is_allowed = self.config.may_dial(&user.dial, target);
        if !is_allowed {
            let is_open = self.owners(arrived).is_open_service(target, &name.domain, &user.dial);
            is_allowed = is_open.inspect_err(|_| *stats = before)?;
        }
        if !is_allowed {
            // The trunk may dial a short number of a REFER itself, so the bars hold for those, too.
            let may_be_short = request.method != Method::Refer
                || allows(
                    &[
                        &["*".to_owned()],
                        &self.config.inherited,
                        &self.config.home_prefixes,
                        &user.dial,
                    ],
                    target,
                    true,
                    self.config.plan,
                );
            let kind = (may_be_short, request.method == Method::Refer);
            let mut is_inside = self.is_inside(target, &name.domain, kind, arrived, stats);
            if matches!(is_inside, Ok(false)) {
                let attended = self.attended(request, target, &name.domain, arrived, stats);
                is_inside = attended.map(|uri| uri.is_some());
            }
            if let Err(Stop::Waits(..)) = is_inside {
                // The login is counted when the request is judged again.
                *stats = before;
            }
            if !is_inside? {
                stats.barred += 1;
                return Err(forbidden("Destination Not Allowed"));
            }
            admitted.identity.is_barred = true;
        }
        Ok(((name, user), admitted))
    }

    /// Whether the target is for an application to answer: a name, an extension, or a user.
    fn is_inside(
        &self,
        target: &Uri,
        domain: &str,
        (may_be_short, is_referred): (bool, bool),
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<bool, Stop> {
        let config = &*self.config;
        if !config.is_ours(target) {
            return Ok(false);
        }
        let dialled = target.decoded_user().unwrap_or_default();
        let mut codes = config.pickup.iter().chain(&config.codes);
        if !is_referred && codes.any(|code| dialled.starts_with(code.as_bytes())) {
            return Ok(true);
        }
        match Dialled::by(target) {
            Dialled::Name => return Ok(true),
            Dialled::Number { number, context: None }
                if may_be_short && config.is_short(&number) || config.is_internal(&number) =>
            {
                return Ok(true);
            }
            Dialled::Number { .. } | Dialled::Unclear => {}
        }
        let domain = config.domain_of(target).unwrap_or(domain);
        match target.decoded_user().and_then(|user| Name::new(&user, domain)) {
            Some(name) => Ok(self.known.user(arrived, &name, stats)?.is_some()),
            None => Ok(false),
        }
    }

    /// Admits an emergency call by the best that is known of its caller. A wrong password is no
    /// reason to refuse it, and who is beyond the bound of strangers can still log in.
    fn in_emergency(
        &mut self,
        number: &str,
        request: &mut Request,
        arrived: &Arrived,
        stats: &mut Stats,
    ) -> Result<Admitted, Stop> {
        let config = self.config.clone();
        let sender = sender(request, arrived, &config);
        let mut by_address = Admitted::default();
        // The address of a peer that hides its phones tells nothing of an anonymous caller.
        let at_port = self
            .known
            .user_at(arrived.now, sender)
            .filter(|it| config.domains.contains(&it.domain) && config.peers.at(sender).is_none());
        let named = emergency::claimed_user(request, arrived, &config, &self.known)?;
        let at_port = at_port.map(User::own_name);
        // A PBX may have any number in From.
        let pbx = at_port.clone().filter(|name| config.pbx_of(name).is_some());
        let neighbours = self.known.domain_at(arrived.now, sender);
        let is_in_office = self.known.has_phone_at(arrived.now, sender)
            && neighbours.is_none_or(|its| config.domains.iter().any(|it| it == its));
        let claimed = pbx.or(named.filter(|it| it.name != "anonymous")).or(at_port);
        // A locked user has no registration, and a phone in the office is not challenged.
        if let Some(name) = &claimed
            && (is_in_office && self.known.is_locked(arrived, name)?
                || self.known.nearness(arrived, name, sender, true, stats)? != Nearness::Elsewhere)
        {
            by_address.identity.user = Some(name.uri().to_string());
            let number = self.known.last_heard_of(arrived, name)?.and_then(|it| it.number.clone());
            by_address.asserted = number.map(|number| format!("<{}>, <tel:{number}>", name.uri()));
        }
        let has_credentials = self.login.has_credentials(request);
        let refusal = match has_credentials.then(|| self.log_in(request, arrived, stats)) {
            Some(Ok((name, user))) => {
                let rules = (&*config, WrongFrom::Corrected);
                let asserted = numbers::asserted(&mut request.headers, &user, &config);
                claims::check_from(&mut request.headers, &name, rules, stats)?;
                return Ok(Admitted { asserted, ..proven(&name, &user) });
            }
            Some(Err(waits @ Stop::Waits(..))) => return Err(waits),
            Some(Err(refusal)) => Some(refusal),
            None => None,
        };
        let is_of_peer = config.peers.at(arrived.source).is_some();
        if by_address.identity.user.is_some() || is_of_peer || is_in_office {
            return Ok(by_address);
        }
        let admits_strangers = config.emergency.iter().any(|listed| listed == number);
        if admits_strangers && self.strangers.take(arrived, config.emergency_strangers_per_minute) {
            stats.emergencies_of_strangers += 1;
            let calls_max = Some(config.emergency_strangers_calls_max);
            let mut quota =
                Quota::new(LabelKind::Emergency, "", Bounds { calls_max, ..Bounds::default() });
            let unsent = || self.prove(request, arrived, &mut Stats::default()).err();
            if let Some(Stop::Refused(challenge)) = refusal.or_else(unsent) {
                quota.challenge = Some(challenge);
            }
            by_address.quotas.push(quota);
            return Ok(by_address);
        }
        if !has_credentials && let Some(name) = &claimed {
            self.known.await_reading(arrived, name)?;
        }
        stats.emergencies_refused += 1;
        match refusal {
            Some(refusal) => Err(refusal),
            None => self.of_user(request, arrived, stats),
        }
    }
}

/// Whether From is the bytes of To with parameters, as in nearly every REGISTER.
fn is_from_its_to(headers: &Headers) -> bool {
    let both = headers.get(&HeaderName::From).zip(headers.get(&HeaderName::To));
    both.is_some_and(|(from, to)| {
        to.ends_with(b">") && from.strip_prefix(&to[..]).is_some_and(|it| it.starts_with(b";tag="))
    })
}

fn proven(name: &Name, user: &User) -> Admitted {
    // A name that needs no escapes is not parsed back, which is a hundredth of a registration.
    let uri = Some(match name.name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        true => ["sip:", &name.name, "@", &name.domain].concat(),
        false => name.uri().to_string(),
    });
    let identity = Identity { user: uri, is_proven: true, ..Identity::default() };
    Admitted { identity, bounds: user.bounds, ..Admitted::default() }
}

/// RFC 3515 §2.4.1: "A REFER request MUST contain exactly one Refer-To header field value."
fn referred_to(request: &Request) -> Result<Uri, Stop> {
    let mut all = request.headers.values(&HeaderName::ReferTo);
    match (all.next().map(|only| NameAddr::parse(&only)), all.next()) {
        (Some(Ok(target)), None) => Ok(target.uri),
        _ => Err(Refusal::new(StatusCode::BAD_REQUEST, "Missing Or Unusable Refer-To").into()),
    }
}

/// For how long a REGISTER asks to be registered; `None` if it only asks what is.
fn registers_for(headers: &Headers) -> Option<Duration> {
    if headers.contact_is_star() {
        return Some(Duration::ZERO);
    }
    let for_all = headers.expires().ok().flatten();
    let times = headers.parsed_contacts()?.iter().map(|contact| {
        let own = contact.params.value("expires");
        let own = own.and_then(|text| str::from_utf8(text).ok()?.parse().ok());
        own.or(for_all).unwrap_or(REGISTERED_S_MAX).min(REGISTERED_S_MAX)
    });
    times.max().map(|seconds| Duration::from_secs(seconds.into()))
}
