//! What an operator of three rented machines does beside the page's commands.

use std::process::Command;

use super::TTL;
use super::cloud::{self, Account, Cloud, Recipe};
use crate::deployment::mover;
use crate::deployment::world::run_block;
use crate::harness::let_pass;
use crate::harness::program::assert_has;
use crate::phone::Kind;
use crate::{network, office};

#[test]
fn the_drill_moves_the_address_and_back() {
    office::test("rented_drill_move", |stage| {
        let cloud = Cloud::as_printed(stage, Recipe::Floating(3));
        let said = cloud.hosts[2].rehome("drill --move").succeeded();
        assert_has(&said, &["the address is at b", "the address is at a"]);
    });
}

#[test]
fn the_drill_sees_a_renewed_certificate_moved_records_closed_ports_and_a_missing_record() {
    office::test("rented_drill", |stage| {
        let cloud = Cloud::as_printed(stage, Recipe::Dns);
        let [a, b, w] = &cloud.hosts;
        cloud.authority.issue_with(stage.folder(), "fullchain", cloud::name_all);
        std::fs::rename(stage.path("fullchain.key"), stage.path("privkey.pem")).expect("it exists");
        b.rehome("renew .").succeeded();
        // The drill insists on the certificate that the witness has.
        let read = |path| std::fs::read(path).expect("it exists");
        assert_eq!(read(w.home.join("files/sip.pem")), read(stage.path("fullchain.pem")));
        assert_has(&w.rehome("drill --move").succeeded(), &["a has left the records"]);
        a.block(&["tcp dport 5061", "tcp dport 9300"]);
        b.block(&["ip saddr 198.18.3.1 udp dport 20000-29997"]);
        let lists =
            [("REHOME_FIT", "1,edge1.example.net,-"), ("REHOME_UNFIT", "2,edge2.example.net,-")];
        mover::run(stage, "nsupdate", &lists).succeeded();
        assert_eq!(cloud.zone.records("_sip._udp", "SRV").len(), 1);
        let_pass(TTL);
        let faults = [
            "TCP port 5061 of 192.0.2.1 is closed",
            "no RTP comes through the relay at 203.0.113.1",
            "5060 edge2.example.net.` is missing",
            "not mirrored: 10.1.0.1:9300",
        ];
        let said = w.rehome("drill --move").out;
        assert_has(&said, &faults);
        assert_has(&said, &["move: not tried"]);
        a.block(&["tcp dport 7400"]);
        assert_has(&w.rehome("drill").out, &["they need host a", "2 of 4 checks"]);
    });
}

#[test]
fn the_drill_fails_for_a_nat_that_the_file_does_not_name() {
    office::test("rented_unnamed_nat", |stage| {
        let cloud = Cloud::new(stage, Recipe::Dns);
        let mut file = stage.read("office.toml").replace("move = \"nsupdate\"", "");
        for public in ["edge1.example.net", "edge2.example.net", "198.18.3.1"] {
            file = file.replace(&format!(", public = {public:?}"), "");
        }
        stage.write("office.toml", &file);
        let printed = run_block(&cloud.hosts, &cloud::set_up_commands());
        assert_has(&printed, &["only the private address"]);
        let lists = [("REHOME_FIT", "1,edge1.example.net,-"), ("REHOME_UNFIT", "")];
        mover::run(stage, "nsupdate", &lists).succeeded();
        let _phone = cloud.phone(Account::Udp(Kind::Baresip), "alice", "+4930123450");
        let drill = cloud.hosts[2].rehome("drill");
        assert_has(&drill.out, &["SDP names the private address 10.1.0.1"]);
        assert!(!drill.status.success());
    });
}

#[test]
fn hosts_meet_by_their_public_addresses_alone() {
    office::test("rented_public", |stage| {
        let cloud = Cloud::new(stage, Recipe::Dns);
        let mut file = stage.read("office.toml");
        for host in &cloud.hosts {
            file = file.replace(&format!("\"{}\", public = ", host.host.ip), "");
            host.block(&["iifname \"line*\" ip saddr 10.0.0.0/8"]);
        }
        stage.write("office.toml", &file);
        let commands = cloud::set_up_commands()
            .replace("office.toml", "office.toml --host a")
            .replace("10.1.0.1", "edge1.example.net");
        assert_has(&run_block(&cloud.hosts, &commands), &["RTP both ways"]);
    });
}

#[test]
fn names_with_both_families_are_served_on_both() {
    office::test("rented_families", |stage| {
        std::fs::write("/proc/sys/net/ipv6/conf/all/forwarding", "1").expect("the test is root");
        let cloud = Cloud::new(stage, Recipe::Dns);
        cloud.hosts.iter().zip(1..).for_each(|(host, number)| host.add_ipv6(number));
        let records =
            [1, 2].map(|it| format!("add edge{it}.example.net 60 AAAA 2001:db8:{it}::1\n"));
        let update = format!("server {}\n{}send\n", cloud.zone.server, records.concat());
        network::feed(Command::new("nsupdate").arg("-k").arg(stage.path("rehome.key")), &update);
        cloud.run_commands();
        let printed = stage.read("printed.log");
        for way in ["1::1]:5060 over UDP", "2::1]:5061 over TLS", "192.0.2.1:5061 over TLS"] {
            let has_sound = |line: &str| line.contains(way) && line.contains("RTP both ways");
            assert!(printed.lines().any(has_sound), "{way} in\n{printed}");
        }
    });
}

#[test]
fn signalling_is_marked_and_the_console_has_a_certificate_and_a_token_that_only_reads() {
    office::test("rented_console", |stage| {
        let cloud = Cloud::new(stage, Recipe::Dns);
        let [a, _, w] = &cloud.hosts;
        a.block(&["ip saddr 10.1.0.1 th sport 5060-5061 ip dscp != cs3"]);
        let ca = cloud.authority.issue(stage.folder(), "b.test").ca_file;
        let admin = "[admin]\ncertificate = 'b.test.pem'\nkey = 'b.test.key'\n";
        stage.write("office.toml", &(stage.read("office.toml") + admin));
        cloud.run_commands();
        let token = format!("Authorization: Bearer {}", stage.read("a/look.token"));
        for (path, wanted) in [("metrics", "rehome_"), ("v1/config", "the token has `look`")] {
            let mut curl = Command::new("curl");
            curl.args(["--noproxy", "*", "--resolve", "b.test:8080:10.2.0.1", "-H", &token]);
            curl.arg("--cacert").arg(&ca).arg(format!("https://b.test:8080/{path}"));
            assert_has(&w.run(&mut curl).succeeded(), &[wanted]);
        }
    });
}
