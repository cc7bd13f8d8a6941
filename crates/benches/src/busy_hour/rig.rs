//! What each run needs around its servers: a network, a folder, and the phones with their carrier.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

use xtask::folder::Folder;

use super::load::Load;
use super::network::Network;
use super::options::Options;
use super::provider::HOSTS;

static RIGS: AtomicU32 = AtomicU32::new(0);

pub(super) struct Rig {
    pub(super) load: Load,
    pub(super) network: Network,
    pub(super) files: PathBuf,
    _temporary: Folder,
}

impl Rig {
    /// The phones and the carrier send to the host `edge`. The carrier answers pings from now on.
    pub(super) fn new(options: &Options, edge: usize) -> Result<Self, String> {
        let name = format!("busy-hour-{}", RIGS.fetch_add(1, Ordering::Relaxed));
        let temporary = Folder::new(&name)?;
        let files = match &options.keep {
            Some(kept) => kept.join(format!("{name}-{}", std::process::id())),
            None => temporary.below("hosts")?,
        };
        let made = std::fs::create_dir_all(&files).and_then(|()| files.canonicalize());
        let files = made.map_err(|error| format!("{}: {error}", files.display()))?;
        let network = Network::new()?;
        let load = network.outside.inside(|| Load::start(HOSTS[edge]))?;
        Ok(Self { load, network, files, _temporary: temporary })
    }
}
