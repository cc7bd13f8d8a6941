//! The token of this host, by which the other hosts know it. They accept only a token whose digest
//! is in the directory, so an edit of the file would shut the host out.

use node_base::files::lock::FileLock;
use node_config::source::applied::digest;
use node_stores::directory::Store;

use crate::entries::{Kind as _, Member};
use crate::home::{CLI, Home, TOKEN};
use crate::{About as _, Outcome, identity};

/// What somebody has written into the token's file. The host has a problem while this file exists,
/// because whoever made the edit believes that the old token is revoked.
pub(crate) const REFUSED: &str = "admin.token.refused";

/// The token for monitoring that goes with an admin token.
pub(crate) fn for_looking(admin_token: &str) -> String {
    digest(&format!("look {admin_token}"))
}

/// Waits until no drill and no change of the token runs, and keeps further ones waiting.
pub(crate) fn lock(home: &Home) -> Outcome<FileLock> {
    let file = home.open(identity::CA)?;
    FileLock::wait_for(file).about("a drill, or a change of the token")
}

pub(crate) fn member(home: &Home, store: &Store) -> Outcome<Member> {
    Member::get(store, &home.name()?)?.ok_or_else(|| crate::link::RETIRED.into())
}

/// The token in the file, if the other hosts accept it.
pub(crate) fn valid(home: &Home, store: &Store) -> Outcome<String> {
    let token = home.read(TOKEN)?;
    if member(home, store)?.has_token(&token) {
        return Ok(token);
    }
    Err(format!(
        "{TOKEN} was edited, and no other host accepts it: put the old token back and run `rehome \
         rotate-token`, or replace this host"
    ))
}

pub(crate) fn defaults_of_commands(home: &Home) -> Option<cli::Local> {
    serde_json::from_str(&home.read(CLI).ok()?).ok()
}

/// Undoes an edit or the loss of the file, with the copy of the token that commands use.
pub(crate) fn put_back(home: &Home, store: &Store) -> Outcome {
    let found = home.read(TOKEN).unwrap_or_default();
    let member = member(home, store)?;
    if member.has_token(&found) {
        return Ok(());
    }
    let Some(local) = defaults_of_commands(home) else {
        return Ok(());
    };
    if member.has_token(&local.token) {
        home.write(REFUSED, found)?;
        home.write(TOKEN, local.token)?;
    } else if local.token == found && member.ca == home.read(identity::CA)? {
        replace_revoked(home, store, member)?;
    }
    Ok(())
}

/// Makes a new token for a disk that has gone back to before `rehome rotate-token`. The other hosts
/// know this one by its certificate when they call it, and fetch the new digest.
fn replace_revoked(home: &Home, store: &Store, mut member: Member) -> Outcome {
    let _turn = FileLock::try_take(home.open(identity::CA)?).about("a change of the token")?;
    let token = identity::random()?;
    member.token = digest(&token);
    member.second_token = None;
    // If this breaks off, the files still have the revoked token, and it is done again.
    member.put(store, &home.name()?)?;
    home.write(TOKEN, token)?;
    tracing::warn!("this disk had a token that was revoked since, so {TOKEN} is new");
    Ok(())
}

/// What the operator has to know about the token.
pub(crate) fn problem(home: &Home, store: &Store) -> Option<String> {
    if let Err(why) = valid(home, store) {
        return Some(why);
    }
    if home.path(REFUSED).exists() {
        return Some(format!(
            "an edit of {TOKEN} was undone, and the old token still counts: run `rehome \
             rotate-token` there, or delete {REFUSED}"
        ));
    }
    let has_two = || member(home, store).is_ok_and(|member| member.second_token.is_some());
    // The second look is for a command that has ended since the first one.
    if has_two() && FileLock::try_take(home.open(identity::CA).ok()?).is_ok() && has_two() {
        let what = "a change of its token broke off, and the old token still counts";
        return Some(format!("{what}: run `rehome rotate-token` there"));
    }
    None
}
