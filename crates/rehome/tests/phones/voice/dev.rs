//! `rehome dev` as an author meets it: with a file, a browser, and nothing else.

use std::net::TcpStream;
use std::process::Command;

use crate::harness::process::PROGRAM;
use crate::harness::program::{assert_has, run};
use crate::harness::wait_for;
use crate::network::{self, Line};
use crate::office;
use crate::script::{PATIENCE, Script, node, sdk};

#[test]
fn a_browser_calls_a_file_that_changes_in_mid_call() {
    office::test("dev", |stage| {
        // A browser makes no ICE candidate on a machine that has nothing but loopback.
        let _neighbour = network::connect(100, Line::Open);
        network::ip("addr add 10.9.9.1/24 dev v100\nroute add default dev v100\n");
        std::fs::copy(sdk("python/examples/greeting.py"), stage.path("app.py")).expect("a folder");
        let mut command = Command::new(PROGRAM);
        command.args(["dev", "app.py"]).current_dir(stage.folder());
        let lacking = run(command.env("PATH", "")).printed();
        assert_has(&lacking, &["install rtpengine-daemon", "python3 is not installed"]);

        command
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("PYTHONPATH", sdk("python/src"));
        let mut dev = Script::start(stage, "dev", &mut command);
        let page = "http://127.0.0.1:3000/";
        wait_for("the page", PATIENCE, || dev.has_said(page).then_some(()));
        let token = run(Command::new(PROGRAM).arg("admin-token")).succeeded();
        let mut browser = node("test/dev.mjs");
        run(browser.args([page, "app.py", token.trim()]).current_dir(stage.folder())).succeeded();
        let shown =
            [r#"collected digits="7""#, "Farewell, alice", r#"state {"who""#, "has said `end`"];
        assert_has(&stage.read("dev.log"), &shown);

        let has_mixer = || stage.read(".rehome-dev/node.log").contains("a mixer is up");
        wait_for("Janus", PATIENCE, || has_mixer().then_some(()));

        dev.kill();
        let is_closed = |port: &u16| TcpStream::connect(("127.0.0.1", *port)).is_err();
        wait_for("its children to end", PATIENCE, || {
            [8000, 8080, 8160, 8240].iter().all(is_closed).then_some(())
        });
    });
}
