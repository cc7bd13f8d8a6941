//! The prompts of menus that users record by phone.

use std::collections::BTreeMap;

use applications::menu::recording::{NewPrompt, Recorder, Slot};

use super::{Reader, Section};
use crate::Office;
use crate::offices::Prompt;
use crate::sections::feature_codes::{self, CLOSED_PROMPT, PROMPT};
use crate::sections::services::Texts;
use crate::sections::{switch, voicemail};

/// The name of the prompt that is recorded for a field of a menu.
fn prompt_name(menu: &str, field: &str) -> String {
    format!("{menu}.{field}")
}

/// The names of the prompts that were recorded for a menu, each behind its field.
pub(crate) fn recordings(menu: &str, stored: &office::Office) -> Vec<(&'static str, String)> {
    let mut all = Vec::from([PROMPT, CLOSED_PROMPT].map(|field| (field, prompt_name(menu, field))));
    all.retain(|(_, name)| Prompt::of(stored, name).is_some());
    all
}

/// The application; `None` if nobody may record anything.
pub(crate) fn application(office: &Office<'_>) -> Option<Recorder> {
    let mut slots = BTreeMap::new();
    for menu in office.menu.iter().filter(|menu| !menu.recorded_by.is_empty()) {
        let codes = feature_codes::of(office);
        for field in [PROMPT, CLOSED_PROMPT] {
            let Some(code) = codes.get(field) else { continue };
            let order = NewPrompt {
                tenant: office.tenant_domain().map(Into::into),
                prompt: prompt_name(&menu.name, field),
                menu: Some((menu.name.clone(), field.into())),
                ..NewPrompt::default()
            };
            let slot = Slot { order, users: switch::users(office, &menu.recorded_by).into() };
            for number in &menu.number.0 {
                slots.insert(format!("{code}{}", number.trim_start_matches('+')), slot.clone());
            }
        }
    }
    if slots.is_empty() {
        return None;
    }
    let folder = Prompt::folder(office.tenant_domain().unwrap_or(office::OPERATOR), office.life);
    Some(Recorder { slots, folder, domains: office.domains.clone() })
}

impl Section {
    /// No phone changes the file, so a menu there plays what was recorded in place of its own.
    pub(crate) fn take_recordings(&mut self, stored: &office::Office) {
        if self.recorded_by.is_empty() {
            return;
        }
        let fields = [(PROMPT, &mut self.prompt), (CLOSED_PROMPT, &mut self.closed_prompt)];
        for (field, sounds) in fields {
            if let Some(prompt) = Prompt::of(stored, &prompt_name(&self.name, field)) {
                *sounds = Some(Texts(vec![format!("stored:{}", prompt.key(stored))]));
            }
        }
    }
}

impl Reader<'_, '_> {
    pub(super) fn check_recording(&mut self) {
        if self.section.recorded_by.is_empty() {
            return;
        }
        let file = self.office.file;
        let path = format!("-/prompts/{}", prompt_name(&self.section.name, CLOSED_PROMPT));
        let remedy = if self.section.number.0.is_empty() {
            "give the menu a `number`, which is dialled behind the feature code"
        } else if office::Address::parse(&path).is_none() {
            "give the menu a name of up to 50 letters and digits"
        } else if file.storage.is_none() || !voicemail::is_heard(file) {
            "add [storage], and give each [[media.relays]] `tap` and `http`"
        } else if feature_codes::of(self.office).is_empty() {
            "add [feature_codes]"
        } else {
            return;
        };
        self.mistake(&["recorded_by"], "nobody could record its prompts".into(), remedy);
    }
}
