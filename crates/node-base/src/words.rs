//! What voicemail, queues and parking say: the sounds `word:LANGUAGE/NAME`.
//!
//! Rehome has no recordings. It knows where Debian's packages `asterisk-core-sounds-*-wav` have
//! them, and has a text for a speech server. The texts were written by a language model.

use std::path::{Path, PathBuf};

use bytes::Bytes;

use crate::audio_file;

/// Debian has a folder for each language here.
const PACKAGED: &str = "/usr/share/asterisk/sounds";
/// The languages of the texts, in their order.
const LANGUAGES: [&str; 5] = ["en", "de", "fr", "es", "it"];

struct Entry {
    name: &'static str,
    /// The packaged recordings that say it, one after the other.
    files: &'static [&'static str],
    tone: &'static str,
    texts: [&'static str; LANGUAGES.len()],
}

/// A speech server reads a digit in its own language.
const fn digit(name: &'static str, files: &'static [&'static str]) -> Entry {
    Entry { name, files, tone: "880/150", texts: [name; LANGUAGES.len()] }
}

const WORDS: &[Entry] = &[
    digit("0", &["digits/0"]),
    digit("1", &["digits/1"]),
    digit("2", &["digits/2"]),
    digit("3", &["digits/3"]),
    digit("4", &["digits/4"]),
    digit("5", &["digits/5"]),
    digit("6", &["digits/6"]),
    digit("7", &["digits/7"]),
    digit("8", &["digits/8"]),
    digit("9", &["digits/9"]),
    Entry {
        name: "greeting",
        files: &["vm-nobodyavail", "vm-intro"],
        tone: "600/1000",
        texts: [
            "Nobody can take your call. Please leave a message after the tone.",
            "Es ist niemand erreichbar. Bitte sprechen Sie nach dem Ton.",
            "Personne ne peut vous répondre. Laissez un message après le signal.",
            "Nadie puede atenderle. Deje su mensaje después del tono.",
            "Nessuno può rispondere. Lasci un messaggio dopo il segnale.",
        ],
    },
    Entry {
        name: "full",
        files: &["vm-mailboxfull"],
        tone: "300/2000",
        texts: [
            "This mailbox is full.",
            "Diese Mailbox ist voll.",
            "Cette messagerie est pleine.",
            "Este buzón está lleno.",
            "Questa casella è piena.",
        ],
    },
    Entry {
        name: "saved",
        files: &["vm-msgsaved"],
        tone: "1400/300",
        texts: [
            "The recording is saved.",
            "Die Aufnahme ist gespeichert.",
            "Le message est enregistré.",
            "La grabación se ha guardado.",
            "La registrazione è stata salvata.",
        ],
    },
    Entry {
        name: "failed",
        files: &["vm-pls-try-again"],
        tone: "300/600",
        texts: [
            "That did not work.",
            "Das hat nicht geklappt.",
            "Cela a échoué.",
            "No ha funcionado.",
            "Non ha funzionato.",
        ],
    },
    Entry {
        name: "new",
        files: &["vm-INBOX", "vm-message"],
        tone: "1200/300",
        texts: [
            "New message.",
            "Neue Nachricht.",
            "Nouveau message.",
            "Mensaje nuevo.",
            "Nuovo messaggio.",
        ],
    },
    Entry {
        name: "heard",
        files: &["vm-Old", "vm-message"],
        tone: "800/300",
        texts: [
            "Old message.",
            "Alte Nachricht.",
            "Ancien message.",
            "Mensaje antiguo.",
            "Vecchio messaggio.",
        ],
    },
    Entry {
        name: "keys",
        files: &["vm-repeat", "vm-delete"],
        tone: "0/20",
        texts: [
            "To hear it again, press 5. To delete it, press 7.",
            "Zum Wiederholen drücken Sie die 5, zum Löschen die 7.",
            "Pour réécouter, faites le 5. Pour supprimer, faites le 7.",
            "Para repetir, pulse 5. Para borrar, pulse 7.",
            "Per riascoltare, prema 5. Per cancellare, prema 7.",
        ],
    },
    Entry {
        name: "deleted",
        files: &["vm-deleted"],
        tone: "500/300",
        texts: ["Deleted.", "Gelöscht.", "Supprimé.", "Borrado.", "Cancellato."],
    },
    Entry {
        name: "no_more",
        files: &["vm-nomore"],
        tone: "400/1000",
        texts: [
            "There are no further messages.",
            "Keine weiteren Nachrichten.",
            "Aucun autre message.",
            "No hay más mensajes.",
            "Non ci sono altri messaggi.",
        ],
    },
    Entry {
        name: "hold",
        files: &["transfer"],
        tone: "0/20",
        texts: [
            "Please hold the line.",
            "Bitte bleiben Sie am Apparat.",
            "Merci de rester en ligne.",
            "Por favor, no cuelgue.",
            "Resti in linea, per favore.",
        ],
    },
    Entry {
        name: "accept",
        files: &["followme/options"],
        tone: "880/150+0/150+880/150",
        texts: [
            "To take this call, press 1.",
            "Um den Anruf anzunehmen, drücken Sie die 1.",
            "Pour prendre cet appel, faites le 1.",
            "Para atender la llamada, pulse 1.",
            "Per accettare la chiamata, prema 1.",
        ],
    },
    Entry {
        name: "busy",
        files: &["queue-periodic-announce"],
        tone: "0/20",
        texts: [
            "Everybody is still busy. Thank you for waiting.",
            "Noch sind alle im Gespräch. Danke für Ihre Geduld.",
            "Tout le monde est encore occupé. Merci de patienter.",
            "Todos siguen ocupados. Gracias por esperar.",
            "Sono ancora tutti occupati. Grazie per la pazienza.",
        ],
    },
];

/// One thing to say, in one language.
#[derive(Clone)]
pub struct Word {
    /// Such as `en` or `fr_CA`.
    pub language: String,
    entry: &'static Entry,
}

impl Word {
    /// Reads `LANGUAGE/NAME`.
    pub fn parse(which: &str) -> Option<Self> {
        let (language, name) = which.split_once('/')?;
        let is_letter = |letter: char| letter.is_ascii_alphabetic() || "-_".contains(letter);
        if !(2..=32).contains(&language.len()) || !language.chars().all(is_letter) {
            return None;
        }
        let entry = WORDS.iter().find(|entry| entry.name == name)?;
        Some(Self { language: language.into(), entry })
    }

    /// The language without its country.
    fn base(&self) -> &str {
        self.language.split(['-', '_']).next().unwrap_or_default()
    }

    /// The operator's own `LANGUAGE/NAME.wav` below `sounds`, or else the packaged recording.
    pub fn recorded(&self, sounds: Option<&Path>) -> Option<Bytes> {
        let name = PathBuf::from(format!("{}/{}.wav", self.language, self.entry.name));
        let own = sounds.and_then(|folder| audio_file::file(folder, &name).ok());
        own.or_else(|| self.packaged(&self.language)).or_else(|| self.packaged(self.base()))
    }

    /// The packaged recordings. In two languages the usual adjectives are plurals.
    fn files(&self) -> &'static [&'static str] {
        match (self.base(), self.entry.name) {
            ("es", "new") => &["vm-message", "vm-INBOXs"],
            ("es", "heard") => &["vm-message", "vm-Olds"],
            ("ru", "new") => &["vm-newn", "vm-message"],
            ("ru", "heard") => &["vm-oldn", "vm-message"],
            _ => self.entry.files,
        }
    }

    fn packaged(&self, folder: &str) -> Option<Bytes> {
        let read = |name| std::fs::read(format!("{PACKAGED}/{folder}/{name}.wav")).ok();
        audio_file::joined(&self.files().iter().map(read).collect::<Option<Vec<_>>>()?)
    }

    /// What a speech server is to say.
    pub fn text(&self) -> Option<&'static str> {
        Some(self.entry.texts[LANGUAGES.iter().position(|language| *language == self.base())?])
    }

    /// The tone that stands for it where nothing speaks its language.
    pub fn tone(&self) -> &'static str {
        self.entry.tone
    }
}
