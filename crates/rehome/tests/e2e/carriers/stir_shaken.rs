//! STIR/SHAKEN against secsipidx, which verifies what Rehome signs, signs what Rehome verifies, and
//! serves the certificates over HTTPS.

mod signing;
mod verifying;

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use rcgen::CustomExtension;

use crate::harness::agent::Agent;
use crate::harness::certificates::{Authority, CertificateFiles};
use crate::harness::config;
use crate::harness::process::Node;
use crate::harness::stage::Stage;

/// A TNAuthList with the service provider code 1234.
const ANY_NUMBER: &[u8] = b"\x30\x08\xa0\x06\x16\x041234";

/// A carrier's certificate.
fn issue(by: &Authority, folder: &Path, name: &str, list: &[u8]) -> CertificateFiles {
    by.issue_with(folder, name, |params| {
        let oid = [1, 3, 6, 1, 5, 5, 7, 1, 26];
        params.custom_extensions.push(CustomExtension::from_oid_content(&oid, list.to_vec()));
        params.extended_key_usages.clear();
    })
}

/// What secsipidx prints, if it succeeds.
fn secsipidx(arguments: &[&str]) -> Option<String> {
    let output = Command::new("secsipidx").args(arguments).output();
    let output = output.expect("`xtask test` installs it");
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a plain path")
}

/// A site between a PBX and the carrier of a trunk, which gets the numbers that begin with +1303.
struct Between {
    site: Node,
    sip: SocketAddr,
    pbx: Agent,
    carrier: Agent,
}

impl Between {
    fn start(stage: &Stage, name: &str, more: &str) -> Self {
        let [sip, admin] = stage.addresses();
        let [carrier, pbx] =
            [2, 3].map(|host| SocketAddr::from(([127, 0, 0, host], stage.address().port())));
        let text = config::lone(&stage.path(name), admin, sip, pbx)
            + &format!(
                "[[b2bua.routes]]\nuser_prefix = '+1303'\nnext_hop = 'carrier'\n\
                 [[peer]]\nname = 'pbx'\naddress = '{pbx}'\ndial = ['*']\n\
                 [[trunk]]\nname = 'carrier'\ndomain = 'carrier.test'\nto = ['{carrier}']\n\
                 watch_s = 0\ndial = ['*']\nnumbers = {{ 'alice@office.test' = '+12025550101' }}\n\
                 {more}"
            );
        let site = Node::start(stage, name, &text, admin).serving();
        let (pbx, carrier) = (Agent::new("pbx", pbx, sip), Agent::new("carrier", carrier, sip));
        Self { site, sip, pbx, carrier }
    }

    fn counted(&mut self, name: &str) -> u64 {
        self.site.wait_serving().counters[&format!("stir_{name}")]
    }
}
