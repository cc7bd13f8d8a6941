//! What is said when the operator first uses something that release 0.4 cannot hold.

use office::{Address, Fields, Kind, Mistake};

/// How release 0.4 bears on a directory.
#[derive(Clone, Debug)]
pub enum Release04 {
    /// These hosts run it, or an older one.
    Runs(Vec<String>),
    /// All hosts were upgraded, and the operator may want to go back.
    MayReturn,
    /// The directory is younger than that release.
    NeverRan,
}

impl Release04 {
    /// Names what release 0.4 could not use of an object with these fields.
    pub(crate) fn cannot_use(kind: Kind, fields: &Fields) -> Option<&'static str> {
        match kind {
            Kind::Group if fields.contains_key("confirm") => Some("a group with `confirm`"),
            Kind::Route if office::dial_plan::is_default(fields) => {
                Some("a default route that is an object")
            }
            Kind::Token => Some("a named token"),
            _ => None,
        }
    }

    /// Refuses something newer that `object` would have, or gives the warning for it.
    pub fn judge(&self, object: &Address, newer: &str) -> Result<Option<Mistake>, Mistake> {
        match self {
            Self::Runs(hosts) => {
                let hosts = hosts.join(", ");
                let what = format!("a host runs release 0.4, and could not use {newer}: {hosts}");
                Err(Mistake::new(object, "", what, "upgrade all hosts first"))
            }
            Self::MayReturn => {
                let what =
                    format!("release 0.4 cannot use {newer}, so undo this before going back");
                Ok(Some(Mistake::new(object, "", what, "")))
            }
            Self::NeverRan => Ok(None),
        }
    }
}
