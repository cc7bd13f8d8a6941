//! The program of an author, which the step `author` builds outside the workspace: one application
//! that names only `rehome`, and one servlet as it was written for the first release.

/// The crate that an author names has the very types of the server.
const _: fn(vocab::CallKey) -> rehome::vocab::CallKey = |key| key;

mod greeting {
    use rehome::serde::Deserialize;
    use rehome::{Application, Begin, Call, Refused, Reply, Request};

    /// Answers the calls to one user.
    #[derive(Deserialize)]
    #[serde(crate = "rehome::serde")]
    pub(crate) struct Greeting {
        user: String,
    }

    impl Application for Greeting {
        const NAME: &'static str = "greeting";
        type Settings = Self;
        type State = rehome::serde_json::Value;

        fn new(settings: Self) -> Result<Self, String> {
            Ok(settings)
        }

        fn on_begin(&self, _: &mut Call<Self::State>, request: &Request) -> Result<Begin, Refused> {
            if request.callee != self.user {
                return Ok(Begin::Pass);
            }
            rehome::tracing::info!("greeted");
            Ok(Begin::Answer(Reply::new(200).text("application/sdp", &request.body)))
        }
    }
}

mod busy {
    use servlet::{Application, Cx, Decision, Reply};
    use sip_message::{Request, StatusCode};

    pub(crate) struct Busy;

    impl Application for Busy {
        fn name(&self) -> &str {
            "busy"
        }

        fn on_initial_request(&self, _cx: &mut Cx<'_>, _request: &Request) -> Decision {
            Decision::Respond(Reply::new(StatusCode::BUSY_HERE))
        }
    }
}

/// This would not compile if the library had chosen an allocator.
#[global_allocator]
static ALLOCATOR: std::alloc::System = std::alloc::System;

fn main() -> std::process::ExitCode {
    rehome::program().with::<greeting::Greeting>().with_servlet(busy::Busy).run()
}
