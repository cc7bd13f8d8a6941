//! Tries a change, makes it, and prints what it has changed.

use admin_api::{ObjectBatch, ObjectChange, ObjectEdit, ObjectSource, ObjectsChanged};
use clap::Args;
use serde_json::{Value, json};

use super::title;
use crate::command::objects::{CHANGE_WITHIN, changed_fields, ending};
use crate::{ClientError, Target};

#[derive(Clone, Debug, Args)]
pub struct How {
    /// Checks and shows the change, and stores nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    pub(super) target: Target,
}

struct Request {
    route: &'static str,
    /// The parameters that follow `dry_run`.
    query: String,
    body: Value,
}

impl Request {
    fn batch(edits: Vec<ObjectEdit>, generates: bool) -> Self {
        Self {
            route: "/v1/batch",
            query: format!("&in_place=true&propose=true&generate={generates}"),
            body: json!(ObjectBatch { edits }),
        }
    }

    fn post(&self, target: &Target, is_dry_run: bool) -> Result<ObjectsChanged, ClientError> {
        let Self { route, query, body } = self;
        let client = target.writer()?.waiting(CHANGE_WITHIN);
        client.post(&format!("{route}?dry_run={is_dry_run}{query}"), body)
    }
}

pub(in crate::command) fn adopt(how: &How) -> Result<String, ClientError> {
    let request = Request { route: "/v1/adopt", query: String::new(), body: json!({}) };
    how.target.print(&request.post(&how.target, how.dry_run)?, outcome)
}

impl How {
    pub(super) fn send(&self, edit: ObjectEdit, generates: bool) -> Result<String, ClientError> {
        self.target.print(&self.make(edit, generates)?, outcome)
    }

    /// Adds a tenant with its login. A hand-made site takes no named token, so there the tenant is
    /// added without one.
    pub(super) fn add_with_login(
        &self,
        tenant: ObjectEdit,
        login: ObjectEdit,
    ) -> Result<String, ClientError> {
        let both = Request::batch(vec![tenant.clone(), login], true);
        let changed = match both.post(&self.target, self.dry_run) {
            Err(ClientError::Refused { status: 400 | 409, error }) => {
                let mut changed = self.make(tenant, false)?;
                changed.warnings.push(format!("the tenant gets no login: {error}"));
                changed
            }
            answer => answer?,
        };
        self.target.print(&changed, outcome)
    }

    /// Shows a valid change and what it would destroy, and makes it if the operator agrees.
    pub(super) fn send_after_asking(
        &self,
        edit: ObjectEdit,
        describe_loss: impl FnOnce() -> String,
    ) -> Result<String, ClientError> {
        let request = Request::batch(vec![edit], false);
        let trial = request.post(&self.target, true)?;
        eprint!("{}", describe_loss());
        if self.dry_run {
            return self.target.print(&trial, outcome);
        }
        for change in &trial.changes {
            eprint!("{}", headline(change, true));
        }
        crate::command::undo::ask().map_err(ClientError::Declined)?;
        self.target.print(&request.post(&self.target, false)?, outcome)
    }

    /// Shows what several batches would change, and makes them in turn if the operator agrees.
    pub(super) fn send_all(
        &self,
        batches: Vec<Vec<ObjectEdit>>,
        is_confirmed: bool,
    ) -> Result<String, ClientError> {
        let requests: Vec<_> = batches.into_iter().map(|it| Request::batch(it, false)).collect();
        let post_all = |dry_run: bool| -> Result<ObjectsChanged, ClientError> {
            let mut all = ObjectsChanged { dry_run, ..ObjectsChanged::default() };
            for request in &requests {
                let changed = request.post(&self.target, dry_run)?;
                all.objects.extend(changed.objects);
                all.removed.extend(changed.removed);
                all.changes.extend(changed.changes);
                all.warnings.extend(changed.warnings);
                all.replicated = changed.replicated;
            }
            Ok(all)
        };
        let trial = post_all(true)?;
        if self.dry_run || trial.changes.is_empty() {
            return self.target.print(&trial, outcome);
        }
        if !is_confirmed {
            for change in &trial.changes {
                eprint!("{}{}", headline(change, true), changed_fields(change));
            }
            crate::command::undo::ask().map_err(ClientError::Declined)?;
        }
        self.target.print(&post_all(false)?, outcome)
    }

    fn make(&self, edit: ObjectEdit, generates: bool) -> Result<ObjectsChanged, ClientError> {
        Request::batch(vec![edit], generates).post(&self.target, self.dry_run)
    }
}

fn outcome(changed: &ObjectsChanged) -> String {
    let mut text = String::new();
    for change in &changed.changes {
        text += &headline(change, changed.dry_run);
        text += &changed_fields(change);
    }
    for secret in changed.tokens.values() {
        text += &format!("token, shown only now: {secret}\n");
    }
    text + &ending(changed, changed.changes.is_empty())
}

pub(in crate::command) fn headline(change: &ObjectChange, is_dry_run: bool) -> String {
    let tense = if is_dry_run { "would be" } else { "was" };
    let verb = match (&change.before, &change.after) {
        (None, _) => "added",
        (_, None) => "removed",
        (Some(_), Some(_)) => "changed",
    };
    let place = if change.source == ObjectSource::File { " in the file" } else { "" };
    format!("{} {tense} {verb}{place}\n", title(&change.path))
}
