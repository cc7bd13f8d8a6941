//! Writes what the directory says into the files of a home.

use std::collections::BTreeMap;
use std::time::{Instant, SystemTime};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use node_base::files::private::create_folder;
use node_config::secrets::Secret as Text;
use node_config::sections::applications::Compiled;
pub(crate) use node_config::sections::member::INSTALLED;
use node_config::sections::member::{LOOK_DIGESTS, TOKEN_DIGESTS};
use node_config::source::Source;
use node_config::source::applied::digest;
use node_config::{Config, Mistake, Role, Warning};
use node_stores::directory::{Contents, Settings, Store};

use crate::entries::{Kind as _, LookToken, Member, Secret};
use crate::expand::{Expansion, SECRET, bird};
use crate::home::{self, Home};
use crate::layout::{Host, Layout};
use crate::{About as _, Outcome, identity, nat, told};

pub(crate) const RTPENGINE: &str = "rtpengine.conf";
pub(crate) const BIRD: &str = "bird.conf";

/// What a host is to run.
pub(crate) struct Installed {
    pub(crate) edition: String,
    /// When the files of that edition were complete.
    pub(crate) written_at: Instant,
    pub(crate) layout: Layout,
    pub(crate) host: Host,
    /// By the name of the process.
    pub(crate) configs: BTreeMap<&'static str, Config>,
    pub(crate) warnings: Vec<Warning>,
    pub(crate) rtpengine: Option<String>,
    pub(crate) bird: Option<String>,
}

impl Installed {
    /// Why this host could not run the `move` program.
    pub(crate) fn missing_mover(&self) -> Option<String> {
        if !self.layout.has_edge(&self.host) {
            return None;
        }
        let refusal = node_base::allowed::move_program(self.layout.mover.as_ref()?).err()?;
        Some(format!("the `move` program {refusal}"))
    }
}

/// Writes whom this host trusts, and the secret. Says whether the secret has changed.
pub(crate) fn trust(home: &Home, store: &Store) -> Outcome<bool> {
    let members = Member::all(store)?;
    home.write(home::CAS, members.values().map(|it| it.ca.as_str()).collect::<String>())?;
    let digests = members.values().flat_map(Member::digests);
    home.write(TOKEN_DIGESTS, digests.map(|digest| format!("{digest}\n")).collect::<String>())?;
    // An upgraded host whose disk is full must go on without these files. Each call tries again.
    if let Err(why) = share_look_tokens(home, store, &members) {
        tracing::debug!(why, "the tokens for monitoring cannot be written");
    }
    home.write(SECRET, Secret::of(store)?.text())
}

/// Has each host's token for monitoring count at all hosts.
fn share_look_tokens(home: &Home, store: &Store, members: &BTreeMap<String, Member>) -> Outcome {
    let admin_token = home.read(home::TOKEN)?;
    let look_token = crate::own_token::for_looking(&admin_token);
    home.write(home::LOOK_TOKEN, &look_token)?;
    LookToken(digest(&look_token)).put(store, &digest(&admin_token))?;
    let all = LookToken::all(store)?;
    let valid = members.values().flat_map(Member::digests).filter_map(|digest| all.get(digest));
    let lines: String = valid.map(|LookToken(digest)| format!("{digest}\n")).collect();
    home.write(LOOK_DIGESTS, lines).map(drop)
}

/// Finds out which of its addresses this machine has behind NAT. Its `address` may be among them
/// only if `init` or `join` has found so, because that of a VPN comes and goes.
pub(crate) fn find_interfaces(home: &Home, name: &str, settings: &Settings) -> Outcome {
    let layout = Layout::of(settings)?;
    let host = layout.host(name)?;
    let address = layout.ip(&host.address);
    let public = layout.ip(host.public());
    if nat::known(home).contains_key(&address) {
        nat::learn(home, address)?;
    }
    if public != address {
        nat::learn(home, public)?;
    }
    Ok(())
}

/// Replaces the site file only if it passes the check, whose messages call it `file`. It changes
/// the working directory to that of the processes.
pub(crate) fn settings(
    home: &Home,
    (name, file): (&str, &str),
    (settings, contents): (&Settings, &Contents),
    compiled: &Compiled,
) -> Outcome<Installed> {
    let mut layout = Layout::here(home, settings)?;
    layout.assign_slots(home)?;
    let host = layout.host(name)?.clone();
    let expansion = Expansion::new(home, settings, &layout, &host);
    identity::renew(home, &host, layout.both_ips(&host), SystemTime::now())?;
    write_files(home, settings, contents)?;
    if let Some(folder) = expansion.folder_of_cdrs().filter(|folder| folder.is_relative()) {
        create_folder(folder).about(folder.display())?;
    }
    let (text, lines) = (expansion.site_file()?, settings.text.lines().count());
    let (mut configs, mut warnings) = (BTreeMap::new(), Vec::new());
    for process in layout.processes_of(&host) {
        let source = Source {
            path: file.into(),
            own: file.into(),
            text: Text(text.clone()),
            process: Some(process.name.into()),
            compiled: compiled.clone(),
            ..Source::default()
        };
        let placed =
            |it: Mistake| Mistake { line: if it.line > lines { 0 } else { it.line }, ..it };
        let checked = node_config::load_source(source);
        let (config, more) = checked.map_err(|all| told(all.into_iter().map(placed).collect()))?;
        configs.insert(process.name, config);
        warnings
            .extend(more.into_iter().filter(|it| it.line <= lines && process.role.has_engine()));
    }
    let rtpengine = expansion.rtpengine();
    let bird = bird::file(&layout, &host)?;
    let moving = layout.moving_address(&host);
    let edges = layout.processes_near(&host).into_iter().filter(|it| it.role == Role::Balancer);
    let local = cli::Local {
        addresses: layout.processes_near(&host).iter().map(|it| it.admin).collect(),
        edges: edges.map(|it| it.admin).collect(),
        ca_file: home.path(home::CAS),
        token: home.read(home::TOKEN)?,
    };
    home.write(RTPENGINE, rtpengine.as_deref().unwrap_or_default())?;
    home.write(BIRD, bird.as_deref().unwrap_or_default())?;
    home.write("address", moving.map(|it| it.to_string()).unwrap_or_default())?;
    home.write(home::CLI, serde_json::json!(local).to_string())?;
    home.write(home::PROCESSES, text)?;
    crate::working_copy::write(home, settings)?;
    Ok(Installed {
        edition: settings.edition(),
        written_at: Instant::now(),
        layout,
        host,
        configs,
        warnings,
        rtpengine,
        bird,
    })
}

fn write_files(home: &Home, settings: &Settings, contents: &Contents) -> Outcome {
    for (path, digest) in &settings.files {
        let content = contents.get(digest).ok_or_else(|| format!("{path} has no content"))?;
        crate::attachments::check_path(path)?;
        home.write(
            &format!("{}/{path}", home::FILES),
            BASE64_STANDARD.decode(content).about(path)?,
        )?;
    }
    let folder = home.path(home::FILES);
    create_folder(&folder).and_then(|()| std::env::set_current_dir(&folder)).about(folder.display())
}
