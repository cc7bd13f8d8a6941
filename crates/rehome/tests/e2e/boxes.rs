//! Set-top boxes that subscribe once, and are told of updates through two deaths of their site.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin_api::{ResourcesReply, StateReply};

use crate::harness::process::{Node, has_nothing_at_risk};
use crate::harness::program::ask;
use crate::harness::sipp::{self, Sipp};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{sized, wait_for};

/// An update that takes longer is late.
const LATE: Duration = Duration::from_secs(60);
/// What every box hears. The second 2 answers its refresh, which RFC 6665 §4.2.1.2 demands.
const RELEASES: [u8; 5] = [1, 2, 2, 3, 4];

struct Story {
    sites: TwoSites,
    stage: Stage,
    boxes: usize,
}

impl Story {
    /// For each box its NOTIFYs in the order of arrival: CSeq, release and time.
    fn heard(&self) -> Vec<Vec<(u32, u8, f64)>> {
        let text = std::fs::read_to_string(self.stage.path("uac_box.lines")).unwrap_or_default();
        let mut boxes: BTreeMap<&str, Vec<(u32, u8, f64)>> = BTreeMap::new();
        for line in text.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
            let words: Vec<&str> = line.split_whitespace().collect();
            let ["told", name, cseq, release, .., at] = words[..] else { panic!("{line}") };
            let (Ok(cseq), Ok(release), Ok(at)) = (cseq.parse(), release.parse(), at.parse())
            else {
                panic!("{line}")
            };
            let heard = boxes.entry(name).or_default();
            if heard.iter().all(|before| (before.0, before.1) != (cseq, release)) {
                heard.push((cseq, release, at));
            }
        }
        boxes.into_values().collect()
    }

    /// Waits until `boxes` have had so many NOTIFYs, and says how long that took.
    fn wait(&self, boxes: usize, notifies: usize) -> Duration {
        let began = Instant::now();
        wait_for(&format!("NOTIFY {notifies} at {boxes} boxes"), LATE, || {
            // Counting lines is much cheaper than reading them.
            let text = std::fs::read_to_string(self.stage.path("uac_box.lines")).ok()?;
            text.lines().nth(self.boxes * (notifies - 1) + boxes - 1)?;
            let told = self.heard().iter().filter(|heard| heard.len() >= notifies).count();
            (told >= boxes).then_some(())
        });
        began.elapsed()
    }

    fn wait_at_home_and_copied(&mut self) {
        let (TwoSites { one, two, .. }, boxes) = (&mut self.sites, self.boxes as u64);
        one.wait_until("has all boxes, and none at risk", LATE, |status| {
            status.subscriptions.active == boxes && has_nothing_at_risk(status)
        });
        two.wait_until("keeps all boxes", LATE, |status| {
            status.inbox_batches == 0 && status.subscriptions.dormant.get(&1) == Some(&boxes)
        });
    }

    /// The boxes of which site 2 knows that they have this version.
    fn copies_of(&self, version: &str) -> u64 {
        let list: Result<ResourcesReply, _> = self.sites.two.admin().get("/v1/resources");
        let lines = list.expect("site 2 answers").resources.into_iter();
        lines.filter(|it| it.version.as_deref() == Some(version)).map(|it| it.dormant_told).sum()
    }
}

/// Returns the version.
fn push(site: &Node, release: u8) -> String {
    let body = format!("{{\"release\": {release}}}");
    let answer = crate::resources::http(&site.admin(), "PUT", crate::resources::STATE, &body);
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    let (_, reply) = answer.split_once("\r\n\r\n").expect("it has a body");
    serde_json::from_str::<StateReply>(reply).expect("it is one").version
}

#[test]
fn every_box_hears_each_update_once_through_two_deaths_of_its_site() {
    let (mut stage, boxes, per_s) = (Stage::new("boxes"), sized(1_000, 10_000), sized(400, 2_000));
    let limits = format!("[limits]\nnotify_per_s = {per_s}\nsubscriptions_per_s = 50000\n");
    stage.configure("site", format!("\n[notifier]\nopen = [\"update\"]\n{limits}"));
    let sites = TwoSites::start(&stage, stage.address());
    push(&sites.one, 1);
    let load = format!("{} -m {boxes} -l {boxes} -r {per_s} -d 1000", sites.edge);
    let _boxes =
        Sipp::with(&stage, "uac_box", stage.address(), &(load + " -default_behaviors none"));
    let mut story = Story { sites, stage, boxes };
    story.wait(boxes, 1);
    story.wait_at_home_and_copied();

    story.sites.lose_site_1();
    push(&story.sites.two, 2);
    let away = story.wait(boxes, 2);
    story.wait(boxes, 3);

    story.sites.one.start_again();
    story.sites.wait_ready();
    story.sites.balancer.admin().route(1, 1, &[(1, 1), (2, 0)]);
    story.wait_at_home_and_copied();
    push(&story.sites.one, 3);
    let home = story.wait(boxes, 4);
    story.wait_at_home_and_copied();

    let version = push(&story.sites.one, 4);
    story.wait(boxes / 3, 5);
    let crossed = story.copies_of(&version);
    let killed_at = sipp::clock();
    story.sites.lose_site_1();
    let rest = story.wait(boxes, 5);
    let _all: serde_json::Value =
        ask(&story.sites.two.admin(), &["resources", "firmware", "--wait"]);
    let (mut before, mut spared, mut twice, mut oldest) = (0, 0, 0, 0.0_f64);
    for heard in story.heard() {
        let releases: Vec<u8> = heard.iter().map(|(_, release, _)| *release).collect();
        assert!(matches!(releases.strip_prefix(&RELEASES), Some([] | [4])), "{heard:?}");
        assert!(heard.is_sorted_by(|one, next| one.0 < next.0), "{heard:?}");
        before += usize::from(heard[4].2 < killed_at);
        // A site that takes over leaves a gap in the CSeq.
        spared += u64::from(heard.len() == RELEASES.len() && heard[4].0 == heard[3].0 + 1);
        if heard.len() > RELEASES.len() {
            (twice, oldest) = (twice + 1, oldest.max(killed_at - heard[4].2));
        }
    }
    story.stage.say(&format!(
        "{boxes} boxes, {per_s} a second: each told once by site 2 within {away:.1?}, and at home \
         within {home:.1?}; site 1 killed after {before} of a push ({crossed} had crossed), the \
         rest told within {rest:.1?}; {twice} heard it twice, first at most {oldest:.2} s before \
         the kill"
    ));
    assert!(before < boxes, "the site died after its push");
    assert!(spared >= crossed, "{crossed} had crossed, but only {spared} were not told again");
    assert!(oldest < sized(10.0, 1.0), "one that was not on its way was told again");
}
