//! Screening: callers on a list are declined. It goes by the name that a caller claims.

use rehome::{Application, Begin, Call, Refused, Reply, Request};
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Screening {
    blocked: Vec<String>,
}

impl Default for Screening {
    fn default() -> Self {
        Self { blocked: vec!["mallory".into()] }
    }
}

impl Application for Screening {
    const NAME: &'static str = "screening";
    const VERSION: &'static str = env!("CARGO_PKG_VERSION");
    type Settings = Self;
    type State = ();

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, _: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        let is_blocked = self.blocked.contains(&request.caller().user);
        Ok(if is_blocked { Begin::Answer(Reply::new(603)) } else { Begin::Pass })
    }
}
