//! Frees the applications of a changed office away from its engine. Those of a large office have
//! millions of allocations, and the calls of all tenants would wait for that.

use std::sync::LazyLock;
use std::sync::mpsc::{SyncSender, sync_channel};

use engine::{Engine, Input};
use interface::host::Deployed;

/// So many changes wait to be freed. The engine frees any further one by itself.
const WAITING_MAX: usize = 64;

/// Further handles of the applications that the engine drops when it gets this input.
pub(super) fn applications(engine: &Engine, input: &Input) -> Vec<Deployed> {
    let mut replaced = Vec::new();
    if let Input::Changed(_) = input {
        replaced.clone_from(&engine.setting().chain);
    } else if let Input::Tenants(tenants) = input {
        for tenant in tenants {
            if let Some(setting) = engine.setting().tenants.get(&tenant.domain) {
                replaced.extend_from_slice(&setting.chain);
            }
        }
    }
    replaced
}

/// Drops the handles on another thread, or else here.
pub(super) fn free_apart(replaced: Vec<Deployed>) {
    static TO_FREE: LazyLock<SyncSender<Vec<Deployed>>> = LazyLock::new(|| {
        let (sender, receiver) = sync_channel(WAITING_MAX);
        let thread = std::thread::Builder::new().name("freeing".into());
        drop(thread.spawn(move || receiver.iter().for_each(drop)));
        sender
    });
    if !replaced.is_empty() {
        drop(TO_FREE.try_send(replaced));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};
    use std::thread::{self, ThreadId};
    use std::time::Duration;

    use interface::{Application, Begin, Call, NoSettings, Refused, Request};
    use node_config::cores;
    use vocab::{EngineId, Instant};

    use super::super::clocked::Clocked;
    use super::*;

    /// An application that tells which thread frees it.
    struct Witness(Sender<ThreadId>);

    impl Application for Witness {
        const NAME: &'static str = "witness";
        type Settings = NoSettings;
        type State = ();

        fn new(_: NoSettings) -> Result<Self, String> {
            Err("only a test makes it".into())
        }

        fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
            unreachable!("no call begins")
        }
    }

    impl Drop for Witness {
        fn drop(&mut self) {
            self.0.send(thread::current().id()).unwrap();
        }
    }

    #[test]
    fn the_engines_thread_frees_no_application_of_a_replaced_office() {
        let text = node_config::fixtures::node_text(
            "registrar.domains = ['own.test']\nusers = {}\ntenant = [{ domain = 'a.test' }]",
        );
        let file = node_config::parse("site.toml", &text, None).unwrap().0;
        let view = cores::view(&file, 1);
        let plain = cores::engine(&file, EngineId(1), 1, view, cores::StirShaken::default());
        let (sender, freed) = channel();
        let mut config = plain.clone();
        config.setting.chain.push(Deployed::of(Witness(sender.clone())));
        let of_tenant = config.setting.tenants.get_mut("a.test").unwrap();
        of_tenant.chain.push(Deployed::of(Witness(sender)));
        let mut engine = Clocked::new(Engine::new(config));

        let gone = engine::Tenant { domain: "a.test".into(), office: None };
        for input in [Input::Tenants(vec![gone]), Input::Changed(Box::new(plain))] {
            engine.handle_input(Instant(1), input);
            let by = freed.recv_timeout(Duration::from_secs(60)).unwrap();
            assert_ne!(by, thread::current().id());
        }
    }
}
