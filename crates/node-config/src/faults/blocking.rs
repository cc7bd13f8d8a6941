//! The application behind `test.block_on`: its callback sleeps for as many milliseconds as a header
//! of the request says. It shows the tests what a callback that hangs does.

use std::time::Duration;

use interface::{Application, Begin, Call, Event, Refused, Request};

/// With the name of the header.
pub(crate) struct Blocking(pub(crate) String);

impl Blocking {
    fn sleep(&self, request: &Request) {
        if let Some(ms) = request.header(&self.0).and_then(|ms| ms.parse().ok()) {
            tracing::warn!(ms, "this callback sleeps on purpose");
            std::thread::sleep(Duration::from_millis(ms));
        }
    }
}

impl Application for Blocking {
    const NAME: &'static str = "block";
    type Settings = String;
    type State = ();

    fn new(header: String) -> Result<Self, String> {
        Ok(Self(header))
    }

    fn on_begin(&self, _: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        self.sleep(request);
        Ok(Begin::Next)
    }

    fn on_event(&self, _: &mut Call<()>, event: Event) -> Result<(), Refused> {
        if let Event::Request(_, request) = event {
            self.sleep(request);
        }
        Ok(())
    }
}
