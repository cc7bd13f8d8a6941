//! What `cargo xtask package` makes, and the other files of `deploy/`.

mod installed;

use std::process::Command;

use crate::harness::packages::{output, pack, repository};
use crate::harness::process::PROGRAM;
use crate::harness::stage::Stage;

#[test]
fn the_package_has_its_parts_and_a_closed_configuration() {
    let stage = Stage::new("package_parts");
    let package = pack(PROGRAM.as_ref(), stage.folder(), &[]);
    let shell = |line: &str| {
        let mut command = Command::new("sh");
        output(command.args(["-ec", line]).env("DEB", &package).current_dir(stage.folder()))
    };
    shell("sha256sum --check SHA256SUMS; dpkg-deb --raw-extract \"$DEB\" x");
    shell("cd x; md5sum --check --quiet DEBIAN/md5sums");
    for (line, part) in [
        ("cat x/DEBIAN/control", "Depends: adduser, libc6 (>= 2."),
        ("cat x/DEBIAN/conffiles", "/etc/rehome/rehome.toml"),
        ("stat -c %a x/DEBIAN/postinst x/DEBIAN/prerm x/DEBIAN/postrm", "755\n755\n755"),
        ("cat x/lib/systemd/system/rehome.service", "--config /etc/rehome/rehome.toml"),
        ("cat x/lib/systemd/system/rehome@.service", "--config /etc/rehome/%i.toml"),
        ("zcat x/usr/share/man/man1/rehome.1.gz", "rehome\\-serve(1)"),
        ("zcat x/usr/share/man/man1/rehome-check.1.gz", "\\-\\-reach"),
        ("bash -ec '. x/usr/share/bash-completion/completions/rehome; complete -p'", "rehome"),
        ("cat x/usr/share/zsh/vendor-completions/_rehome", "evacuate"),
        ("cat x/usr/share/doc/rehome/guide/install.md", "apt-get"),
        ("cat x/usr/share/snmp/mibs/REHOME-MIB.txt", "rehomeAlarmRaised"),
        ("cat x/usr/share/doc/rehome/snmpd.conf", "agentXPerms"),
        ("cat x/usr/share/doc/rehome/THIRD-PARTY", "Tokio Contributors"),
        ("find x/usr/share/rehome/move -type f -executable", "nsupdate"),
    ] {
        assert!(shell(line).contains(part), "`{line}` does not print `{part}`");
    }
    assert!(!shell("readelf --sections x/usr/bin/rehome").contains(".symtab"), "it is stripped");
    // Sources without their history name no commit.
    if repository().join(".git").exists() {
        let version = shell("x/usr/bin/rehome --version");
        let commit = version.rsplit(' ').next().expect("a word").trim_end_matches([')', '\n']);
        let mut git = Command::new("git");
        assert_eq!(
            output(git.args(["cat-file", "-t", commit]).current_dir(repository())),
            "commit\n"
        );
    }

    // The files of a server that is installed on this machine are none of the test's business.
    let text = shell("sed s,/var/lib/rehome,$PWD, x/etc/rehome/rehome.toml");
    let (config, _) = node_config::parse("rehome.toml", &text, None).expect("it is sound");
    let sip = config.sip.as_ref().and_then(|sip| sip.listen).expect("it listens");
    assert!(
        sip.ip().is_loopback()
            && config.admin.as_ref().is_some_and(|it| it.listen.ip().is_loopback())
    );
    assert!(config.users.is_some() && config.user.is_empty() && config.b2bua.is_none());
}

#[test]
fn the_pods_have_sound_configurations_and_time_to_drain() {
    let stage = Stage::new("package_pods");
    stage.write("secret.hex", crate::harness::config::SECRET);
    let files =
        crate::harness::certificates::Authority::new("ca").issue(stage.folder(), "site1.rehome");
    for (from, to) in
        [(files.cert_file, "site1.pem"), (files.key_file, "site1.key"), (files.ca_file, "ca.pem")]
    {
        std::fs::rename(from, stage.path(to)).expect("it is our file");
    }
    for name in ["alone", "site"] {
        let file = repository().join(format!("deploy/kubernetes/{name}.yaml"));
        let manifest = std::fs::read_to_string(file).expect("it is there");
        let between = |from: &str, to: &str| {
            let rest = manifest.split_once(from).expect("it has this key").1;
            rest.split_once(to).expect("something follows").0
        };
        let folder = stage.folder().display().to_string();
        let text = between("rehome.toml: |", "---").replace("/etc/rehome", &folder);
        let text = text.replace("/var/lib/rehome", &folder);
        let (config, _) = node_config::parse(name, &text, None).expect("it is sound");
        assert!(config.users.is_some() || config.admission.is_some(), "{name} is an open relay");
        let grace: u32 =
            between("terminationGracePeriodSeconds: ", "\n").parse().expect("a number");
        assert!(grace > config.limits.drain_s.unwrap_or(60) + 10, "{name}");
        let volume_gib: u64 = between("{storage: ", "Gi}").parse().expect("a number");
        let events = config.events.as_ref().and_then(|events| events.bytes_max).unwrap_or(4 << 30);
        let storage = config.storage.as_ref().map_or(0, |storage| storage.bytes_max());
        let queue_and_databases = 2 << 30;
        assert!(
            volume_gib << 30 >= events + storage + queue_and_databases,
            "{name} fills its disk"
        );
    }
}

#[test]
fn output_that_a_page_does_not_show_is_noticed() {
    let step =
        crate::harness::page::steps("# A\n```console\n$ x\none  ... two\n...\nend\n```", "A")
            .remove(0);
    assert!(step.shows("one and two\nmore\nend\n"));
    for printed in ["", "one and three\nend", "end\none and two", "one and two\nend\nmore"] {
        assert!(!step.shows(printed), "{printed}");
    }
}
