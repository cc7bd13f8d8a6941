//! SIP over SCTP. Many kernels lack it, so the calls are made in a guest: QEMU boots Debian's
//! kernel, without a network device, with this program and SIPp in its initial file system.
//!
//! The full form unpacks that kernel into `target/tools/kernel`; `REHOME_KERNEL` names another
//! folder with an unpacked kernel package.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::harness::config;
use crate::harness::process::PROGRAM;
use crate::harness::program;
use crate::harness::program::{assert_has, rehome};
use crate::harness::stage::Stage;

const MISSING: &str = "this kernel has no SCTP";
const REMEDY: &str = "modprobe sctp";
/// Of each round in `sctp/guest/init`.
const CALLS: u32 = 20;
/// Seconds after which the guest is ended.
const GUEST_MAX_S: &str = "900";

fn listener(transport: &str, listen: SocketAddr) -> String {
    format!("[[listener]]\ntransport = '{transport}'\nlisten = '{listen}'\n")
}

#[test]
fn the_check_says_whether_this_kernel_has_what_the_file_needs() {
    let stage = Stage::new("sctp_check");
    let [admin, listen, hop] = stage.addresses();
    let plain = config::open_to_callers(&config::lone(stage.folder(), admin, listen, hop));
    let sctp = Some(socket2::Protocol::from(nix::libc::IPPROTO_SCTP));
    let lacks = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, sctp).is_err();
    // TCP and SCTP may have the same port.
    let listening = plain.clone() + &listener("tcp", listen) + &listener("sctp", listen);
    for (text, needs) in [
        (listening, true),
        (plain.replace(&format!("{hop}\""), &format!("{hop};transport=sctp\"")), true),
        (plain.replace("[sip]\n", "[sip]\ndns_sctp = true\n"), true),
        (plain, false),
    ] {
        let file = stage.write("site.toml", &text);
        let said = rehome(&["check", "--config", &file.to_string_lossy()]).succeeded();
        assert_eq!(said.contains(MISSING) && said.contains(REMEDY), needs && lacks, "{text}{said}");
    }
}

/// Boots the guest, and returns what it has printed.
fn boot(stage: &Stage, repository: &Path, kernel: &Path) -> String {
    let pack = repository.join("crates/rehome/tests/e2e/sctp/pack.sh");
    let mut command = Command::new("sh");
    command.arg(pack).arg(kernel).arg(PROGRAM);
    program::run(command.current_dir(stage.folder())).succeeded();
    let options = "-accel tcg -m 1024 -nodefaults -nic none -display none -no-reboot \
                   -serial file:guest.log -kernel vmlinuz -initrd initramfs";
    let mut command = Command::new("timeout");
    command.args([GUEST_MAX_S, "qemu-system-x86_64"]).args(options.split(' '));
    command.args(["-append", "console=ttyS0 quiet panic=-1"]).stdin(Stdio::null());
    program::run(command.current_dir(stage.folder())).succeeded();
    let printed = fs::read(stage.path("guest.log")).expect("QEMU has written it");
    String::from_utf8_lossy(&printed).replace('\r', "")
}

#[test]
#[ignore = "needs a kernel: from `cargo xtask test --full`, or in REHOME_KERNEL"]
fn in_a_guest_calls_come_and_go_over_sctp() {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let installed = repository.join("target/tools/kernel");
    let kernel = std::env::var_os("REHOME_KERNEL").map_or(installed, PathBuf::from);
    assert!(kernel.is_dir(), "no {kernel:?}: run `cargo xtask test --full --only install`");
    let stage = Stage::new("sctp_guest");
    let printed = boot(&stage, &repository, &kernel);
    assert!(printed.contains("== end") && !printed.contains("in vain"), "{printed}");
    let part = |heading: &str| {
        let (_, rest) = printed.split_once(&format!("== {heading}\n")).expect("it is printed");
        rest.split_once("\n== ").expect("another one follows").0
    };

    let without = part("without the module");
    assert_eq!(
        [MISSING, REMEDY].map(|it| without.matches(it).count() >= 2),
        [true; 2],
        "{without}"
    );
    assert_has(without, &["SCTP 127.0.1.1:5060 cannot be bound", "serve ends with 1"]);
    assert!(part("with the module").ends_with("role `all` can start"), "{printed}");
    assert_has(part("a second server"), &["SCTP 127.0.1.1:5060 cannot be bound: another program"]);
    for (heading, edge) in [
        ("alone", "127.0.1.1:5060"),
        ("an association for each call", "127.0.1.1:5060"),
        ("behind a balancer", "127.0.9.1:5060"),
    ] {
        let (caller, callee) = part(heading).split_once("callee").expect("both ends are told");
        let (count, contact) = (format!(": {CALLS} calls"), format!("{edge};transport=sctp"));
        assert_has(caller, &[&count, &contact]);
        assert_has(callee, &[&count, &contact, &format!("Via: SIP/2.0/SCTP {edge}")]);
    }
    let kernel = part("the kernel").split_whitespace().collect::<Vec<_>>().join(" ");
    stage.say(&format!("3 times {CALLS} calls, both legs over SCTP, none failed; Linux {kernel}"));
}
