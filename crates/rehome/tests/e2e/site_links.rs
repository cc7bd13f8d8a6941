//! Two sites whose links are encrypted: calls cross, a site dies, every call is hung up.

use std::time::Duration;

use crate::harness::certificates::Authority;
use crate::harness::held::HeldCalls;
use crate::harness::mesh::{Links, Mesh};
use crate::harness::program::{assert_has, rehome};
use crate::harness::sipp::Load;
use crate::harness::sized;
use crate::harness::stage::Stage;

#[test]
fn calls_cross_inside_tls_and_outlive_their_site() {
    let stage = Stage::new("site_links_tls");
    let calls = sized(100, 1_000);
    let callee_at = stage.address();
    let mut mesh = Mesh::start(&stage, callee_at, Links::Tls, &[(Some(2), 1), (Some(1), 0)]);
    for id in [1, 2] {
        let status = mesh.site(id).try_status().expect("it serves");
        assert!(status.peers.values().all(|peer| peer.encrypted == Some(true)), "site {id}");
        let left = status.certificate_ends_in_s.expect("it has a certificate");
        assert!((360 * 86_400..=365 * 86_400).contains(&left), "{left}");
    }
    the_check_tries_the_certificates_of_both_ends(&stage);
    let hold = Duration::from_secs(u64::from(calls / 100) + 10);
    let load = Load { calls, per_second: 100, hold };
    let mut sipp = HeldCalls::place(&stage, callee_at, mesh.edge, &load);
    mesh.wait_settled(1, calls.into());
    mesh.wait_asleep(2, &[(1, calls.into())]);
    mesh.lose(1, &[(1, 2)], &[(1, 0), (2, 1)]);
    let [heard, reached] = sipp.finish(hold + Duration::from_secs(40));
    stage.say(&format!(
        "{calls} calls crossed inside TLS; site 1 killed; {} BYEs answered, {} reached the callee",
        heard.successful, reached.successful
    ));
    sipp.assert_none_was_lost([heard, reached]);
}

fn the_check_tries_the_certificates_of_both_ends(stage: &Stage) {
    let says = |file: &std::path::Path, part: &str| {
        assert_has(&rehome(&["check", "--reach", "-c", &file.to_string_lossy()]).out, &[part]);
    };
    let file = stage.path("site1.toml");
    says(&file, "has a good certificate, and accepts ours");
    let text = std::fs::read_to_string(file).expect("the mesh wrote it");
    Authority::new("strangers").issue(stage.folder(), "stranger");
    let shown = text.replace("site1.rehome.pem", "stranger.pem");
    let shown = shown.replace("site1.rehome.key", "stranger.key");
    says(&stage.write("shown.toml", &shown), "does not accept our certificate");
    says(&stage.write("trusted.toml", &text.replace("site1.rehome.", "stranger.")), "TLS fails");
}
