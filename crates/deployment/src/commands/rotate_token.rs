//! `rehome rotate-token`: gives this host a new token, and restarts nothing.
//!
//! All hosts accept the new token before this one uses it, and the old one until it no longer does.
//! So the command may break off anywhere, and is then simply run again.

use std::net::SocketAddr;
use std::time::Duration;

use cli::ClientError;
use node_base::files::atomic;
use node_config::source::applied::digest;
use node_stores::directory::Store;
use serde_json::json;

use super::Report;
use crate::entries::{Kind as _, LookToken, Member};
use crate::home::{CAS, Home, LOOK_TOKEN, TOKEN};
use crate::layout::Layout;
use crate::link::Link;
use crate::{About as _, Outcome, identity, own_token, within};

const WAIT_S: u64 = 20;
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

struct Rotation<'a> {
    home: &'a Home,
    store: Store,
    name: String,
}

pub(super) fn rotate(home: &Home) -> Outcome<Report> {
    let rotation = Rotation { home, store: home.store_of_member()?, name: home.name()? };
    let _turn = own_token::lock(home)?;
    let old = own_token::valid(home, &rotation.store)?;
    rotation.check_hosts(&old).map_err(|why| {
        format!(
            "nothing was changed: {why}\n  remedy: all hosts must run, with a release after 0.4; \
             replace or remove one that is lost"
        )
    })?;
    rotation.replace(&old, &identity::random()?).map_err(|why| {
        format!("the old token may still count: {why}\n  remedy: run this command again")
    })?;
    let admin_file = home.path(TOKEN);
    let look_file = home.path(LOOK_TOKEN);
    let text = format!(
        "{} is new, and no host accepts the old token.\n{} has changed with it: give it to your \
         monitoring.",
        admin_file.display(),
        look_file.display()
    );
    let json = json!({ "token_file": admin_file, "look_token_file": look_file });
    Ok(Report { text, json, status: 0 })
}

impl Rotation<'_> {
    /// A host that missed the change would refuse this one, and accept the old token.
    fn check_hosts(&self, token: &str) -> Outcome {
        self.share_directory()?;
        self.await_answer(token, 200)
    }

    fn replace(&self, old: &str, new: &str) -> Outcome {
        self.publish(old, Some(new))?;
        self.await_answer(new, 200)?;

        atomic::write_keeping_owner(&self.home.path(TOKEN), new).about(TOKEN)?;
        self.publish(new, Some(old))?;
        // The service shares the token for monitoring once it uses the new token itself.
        self.await_answer(&own_token::for_looking(new), 200)?;

        self.publish(new, None)?;
        self.await_answer(old, 401)?;
        self.await_answer(&own_token::for_looking(old), 401)?;
        let _was_absent = std::fs::remove_file(self.home.path(own_token::REFUSED));
        self.store.write(vec![LookToken::removal(&digest(old))])
    }

    /// Tells all hosts which tokens of this one count.
    fn publish(&self, token: &str, second: Option<&str>) -> Outcome {
        let mut member = own_token::member(self.home, &self.store)?;
        if !member.has_token(token) {
            return Err(crate::link::RETIRED.into());
        }
        member.token = digest(token);
        member.second_token = second.map(digest);
        member.put(&self.store, &self.name)?;
        self.share_directory()
    }

    fn share_directory(&self) -> Outcome {
        for name in Member::all(&self.store)?.keys() {
            let about = format!("host {name} is not reached");
            let mut link = Link::to(self.home, &self.store, name).about(&about)?;
            if *name != self.name {
                link.sync(self.home, &self.store).about(&about)?;
            }
        }
        Ok(())
    }

    /// Waits until each process of each host answers a token with this status.
    fn await_answer(&self, token: &str, wanted: u16) -> Outcome {
        let layout = Layout::here(self.home, &self.store.settings()?)?;
        for name in Member::all(&self.store)?.keys() {
            for process in layout.processes_of(layout.host(name)?) {
                let answered = within(WAIT_S, || match self.status_for(process.admin, token)? {
                    status if status == wanted => Ok(()),
                    status => Err(format!("it answers {status} instead of {wanted}")),
                });
                answered.about(format!("`{}` of host {name}", process.name))?;
            }
        }
        Ok(())
    }

    fn status_for(&self, admin: SocketAddr, token: &str) -> Outcome<u16> {
        let url = format!("https://{admin}");
        let client = cli::Client::trusting(&url, Some(token.into()), Some(&self.home.path(CAS)));
        match client.about(admin)?.waiting(ANSWER_WITHIN).text("GET", "/v1/token", "") {
            Ok(_) => Ok(200),
            Err(ClientError::Refused { status, .. }) => Ok(status),
            Err(error) => Err(error.to_string()),
        }
    }
}
