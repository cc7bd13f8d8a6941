//! The packages under `sdk/`: they agree with the schema, pass their linters and type checkers, and
//! work once they are packed and installed. Their examples run in the end-to-end tests.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::{install, run};

const TOOLS: &str = "target/tools/sdk";
const NODE_MIN: u32 = 20;

/// Installs the pinned tools of both packages, and the SIP stacks from npm, unless just these are
/// there.
pub(crate) fn ensure_tools(root: &Path) -> Result<(), String> {
    install::ensure_python(root, "sdk/requirements.txt", TOOLS)?;
    let version = run::capture(command(root, "node --print parseInt(process.versions.node)"))?;
    if !version.trim().parse().is_ok_and(|major: u32| major >= NODE_MIN) {
        return Err(format!("Node.js {} is too old: install {NODE_MIN} or later", version.trim()));
    }
    ensure_modules(&root.join("sdk/typescript"))?;
    ensure_modules(&root.join("crates/rehome/tests/phones/drivers"))?;
    let phone = root.join("sdk/browser-phone");
    ensure_modules(&phone)?;
    run::finish(command(&phone, "npm run --silent build -- --log-level=warning"))
}

fn ensure_modules(folder: &Path) -> Result<(), String> {
    let said = |error: std::io::Error| format!("{}: {error}", folder.display());
    let wanted = fs::read(folder.join("package-lock.json")).map_err(said)?;
    let installed = folder.join("node_modules/.installed");
    if fs::read(&installed).is_ok_and(|installed| installed == wanted) {
        return Ok(());
    }
    println!("installing: npm ci in {}", folder.display());
    run::finish(command(folder, "npm ci --ignore-scripts --no-audit --no-fund"))?;
    fs::write(installed, wanted).map_err(said)
}

/// Runs all checks of both packages.
pub(crate) fn check(root: &Path) -> Result<(), String> {
    ensure_tools(root)?;
    let installed = root.join("target/sdk");
    let said = |error: std::io::Error| format!("{}: {error}", installed.display());
    if installed.exists() {
        fs::remove_dir_all(&installed).map_err(said)?;
    }
    fs::create_dir_all(&installed).map_err(said)?;
    run::finish(command(root, "python3 sdk/generate.py --check"))?;
    check_python(root, &installed.join("python"))?;
    check_typescript(&root.join("sdk/typescript"), &installed)
}

fn check_python(root: &Path, installed: &Path) -> Result<(), String> {
    let (sdk, tools) = (root.join("sdk"), root.join(TOOLS));
    let python = |arguments: &str, path: &Path| {
        let mut python = command(&sdk, &format!("python3 -m {arguments}"));
        python.env("PYTHONPATH", path);
        python
    };
    for ruff in [&["check"][..], &["format", "--check"]] {
        let mut command = Command::new(tools.join("bin/ruff"));
        command.args(ruff).args([".", "../manual", "../.github/corpora"]).current_dir(&sdk);
        run::finish(command)?;
    }
    let mypy = "mypy --strict generate.py reference.py python/src python/examples python/tests \
                ../manual ../.github/corpora";
    run::finish(python(mypy, &tools))?;
    let mut pip = python("pip install --quiet --no-index --no-build-isolation ./python", &tools);
    pip.arg("--target").arg(installed).env("PIP_ROOT_USER_ACTION", "ignore");
    run::finish(pip)?;
    if !installed.join("rehome/py.typed").is_file() {
        return Err("the installed Python package lacks py.typed".into());
    }
    // The tests run against what was installed, and find the examples in their current folder.
    let mut tests = python("unittest discover --start-directory ../tests", installed);
    tests.current_dir(sdk.join("python/examples"));
    run::finish(tests)
}

fn check_typescript(package: &Path, installed: &Path) -> Result<(), String> {
    run::finish(command(package, "npm run --silent lint"))?;
    // The console's page has no tools of its own.
    run::finish(command(package, "npm run --silent console"))?;
    run::finish(command(package, "npm test --silent"))?;
    let mut pack = command(package, "npm pack --silent --pack-destination");
    pack.arg(installed);
    let archive = run::capture(pack)?;
    let mut install = command(installed, "npm install --offline --no-audit --no-fund --prefix .");
    install.arg(installed.join(archive.trim()));
    run::finish(install)?;
    let mut import = command(installed, "node --input-type=module --eval");
    import.arg("import { Application } from 'rehome'; new Application();");
    run::finish(import)
}

/// A command from a line of words, none of which has a space in it.
fn command(folder: &Path, line: &str) -> Command {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words).current_dir(folder);
    command.env("NPM_CONFIG_UPDATE_NOTIFIER", "false").env_remove("FORCE_COLOR");
    command
}
