//! A deployment whose hosts have only IPv6.

use super::machine::Machine;
use crate::harness::program::assert_has;
use crate::office;

const FILE: &str = "
users = {}
registrar.domains = ['x.test']
deployment.hosts = [
  { name = 'a', site = 1, address = '2001:db8:1::1' },
  { name = 'b', site = 2, address = '[2001:db8:2::1]' },
  { name = 'w', address = '2001:db8:3::1' },
]
";

#[test]
fn hosts_with_ipv6_pass_the_drill_with_sound() {
    office::test("deployment_ipv6", |stage| {
        std::fs::write("/proc/sys/net/ipv6/conf/all/forwarding", "1").expect("the test is root");
        let hosts = [("a", 1), ("b", 2), ("w", 3)].map(|(name, number)| {
            let machine = Machine::connect(stage, name, number, &format!("198.18.{number}"));
            machine.add_ipv6(number);
            machine
        });
        let [a, others @ ..] = &hosts;
        stage.write("resolv.conf", "");
        stage.write("d.toml", FILE);
        a.rehome("init d.toml").succeeded();
        for other in others {
            let command = a.rehome(&format!("invite {}", other.name)).succeeded();
            other.rehome(&command.replace("rehome ", "")).succeeded();
        }
        assert_has(&a.rehome("drill").succeeded(), &["RTP both ways"]);
    });
}

#[test]
fn the_check_takes_ipv6_with_and_without_brackets() {
    office::test("deployment_ipv6_check", |stage| {
        let machine = Machine::on_loopback(stage, "a", 1);
        for more in ["", "deployment.address = '[2001:db8::5]'"] {
            stage.write("d.toml", &format!("{FILE}{more}"));
            assert_has(&machine.rehome("check d.toml").succeeded(), &["all hosts can start"]);
        }
        stage.write("d.toml", &FILE.replace("2001:db8:3::1", "10.3.0.1"));
        assert_has(&machine.rehome("check d.toml").succeeded(), &["across IPv4 and IPv6"]);
    });
}
