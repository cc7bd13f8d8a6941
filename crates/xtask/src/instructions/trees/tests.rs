//! Which commit is compared, and when; in a small repository of its own.

use super::*;
use crate::folder::{Folder, write};

fn put(root: &Path, file: &str, text: &str) {
    std::fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
    write(root, file, text).unwrap();
}

fn commit_all(root: &Path) -> String {
    run::capture(git(root, &["add", "--all"])).unwrap();
    let mut command = git(root, &["-c", "user.name=t", "-c", "user.email=t@example.org"]);
    command.args(["-c", "commit.gpgsign=false", "commit", "--message", "Change"]);
    run::capture(command).unwrap();
    commit(root, "HEAD").unwrap()
}

#[test]
fn only_a_change_of_what_the_bench_runs_is_compared() {
    let folder = Folder::new("trees").unwrap();
    let root = &folder.below("clone").unwrap();
    run::capture(git(root, &["init"])).unwrap();
    put(root, "Cargo.toml", "[workspace]\nmembers = ['crates/*']\nresolver = '3'\n");
    for (name, needs) in
        [("engine", "rehome-call = { path = '../call' }"), ("call", ""), ("node", "")]
    {
        let manifest = format!("[package]\nname = 'rehome-{name}'\n[dependencies]\n{needs}\n");
        put(root, &format!("crates/{name}/Cargo.toml"), &manifest);
        put(root, &format!("crates/{name}/src/lib.rs"), "");
    }
    let first = commit_all(root);
    assert_eq!(commit_before(root), None);

    put(root, "crates/node/src/lib.rs", "// Changed.");
    put(root, "crates/call/src/step/tests.rs", "// New.");
    assert_eq!(commit_before(root).as_ref(), Some(&first));
    let second = commit_all(root);
    assert_eq!(commit_before(root).as_ref(), Some(&first));
    assert_eq!(differs(root, &first), Ok(false));

    put(root, "crates/call/src/lib.rs", "// Changed.");
    assert_eq!(commit_before(root).as_ref(), Some(&second));
    assert_eq!(differs(root, &second), Ok(true));

    assert!(export(root, &second).unwrap().join("crates/call/src/step/tests.rs").exists());
    assert!(!export(root, &first).unwrap().join("crates/call/src/step/tests.rs").exists());
    let status = run::capture(git(root, &["status", "--short", "--untracked-files=no"]));
    assert_eq!(status.unwrap(), " M crates/call/src/lib.rs\n", "the clone is as it was");
}
