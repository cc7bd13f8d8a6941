//! The application of the flows about subscriptions, and what its watchers are told.

use call::News;
use interface::{Application, Begin, Body, Call, NoSettings, Refused, Request};

/// Lets everybody watch the resource `update:box`.
pub(crate) struct Notifier;

impl Application for Notifier {
    const NAME: &'static str = "notifier";
    const METHODS: &'static [&'static str] = &["SUBSCRIBE"];
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Watch("box".into()))
    }
}

/// A version has as many bytes as its number, so that `body=3` in a flow is version 3.
pub(crate) fn news(version: &str) -> News {
    let version: u8 = version.parse().expect("a version is a small number");
    let body = Body::new("text/plain", "x".repeat(version.into()));
    News { name: "update:box".into(), version: version.into(), body }
}
