//! Kamailio as the carrier of a trunk. Its log tells what it has accepted.

use std::net::SocketAddr;

use crate::harness::kamailio::{Kamailio, logged};
use crate::harness::stage::Stage;

pub(super) const PASSWORD: &str = "open-sesame-4711";

pub(super) struct Carrier {
    kamailio: Kamailio,
    /// Where Rehome speaks with it.
    pub(super) outer: SocketAddr,
    /// Where calls from the telephone network come in.
    pub(super) inner: SocketAddr,
    /// Where calls to that network go.
    pub(super) callee: SocketAddr,
}

impl Carrier {
    /// It needs the certificate for `localhost` in the folder of the test.
    pub(super) fn start(stage: &Stage, transport: &str) -> Self {
        let folder = stage.folder().to_str().expect("a plain path");
        let [outer, inner, callee] = stage.addresses();
        let text = include_str!("carrier.cfg")
            .replace("TRANSPORT", transport)
            .replace("PASSWORD", PASSWORD)
            .replace("OUTER", &outer.to_string())
            .replace("INNER", &inner.to_string())
            .replace("CALLEE", &callee.to_string())
            .replace("FOLDER", folder);
        let kamailio = Kamailio::start(stage, "carrier", &text, &["--atexit=no", "-w", folder]);
        Self { kamailio, outer, inner, callee }
    }

    /// The rest of each line that Kamailio's script has logged with this label.
    pub(super) fn told(&self, label: &str) -> Vec<String> {
        logged(&self.kamailio.log, label)
    }
}
