//! What all kinds of storage agree on: which keys there are, and how objects are listed.

use node_clients::failure::{Failure, shortened};
use serde::{Deserialize, Serialize};

/// Bytes of an object. They hold an hour of a stereo recording.
pub const OBJECT_BYTES_MAX: usize = 128 << 20;
/// Bytes of a key, which must fit into the name of one file.
const KEY_BYTES_MAX: usize = 255;
/// The keys of recordings begin with this.
pub const RECORDINGS: &str = "recordings/";
/// The pieces of a recording that still runs lie in a folder below this one.
pub const PIECES: &str = "pieces/";
/// Recordings may fill so much of a folder's bounds. The rest is kept for voicemail and prompts.
pub const RECORDINGS_PERCENT_MAX: u64 = 95;
/// Objects on a page.
pub(super) const PAGE_MAX: usize = 1_000;

/// An object in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// Its key.
    pub key: String,
    /// Its size.
    pub bytes: u64,
    /// The folder has a mirror, which is not known to have this object.
    pub at_risk: bool,
    /// When it was stored, in ms since 1970. An S3 server may not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_ms: Option<u64>,
}

/// Objects in the order of their keys.
#[derive(Debug, Serialize, Deserialize)]
pub struct Page {
    pub(crate) objects: Vec<Object>,
    pub(crate) has_more: bool,
    /// The storage has no room for a message.
    pub(crate) is_full: bool,
}

/// Whether a key is that of a piece. An application may have objects of its own below [`PIECES`],
/// but those are not in a folder that is named by 32 digits of a digest.
#[must_use]
pub fn is_piece(key: &str) -> bool {
    let folder = key.strip_prefix(PIECES).and_then(|rest| rest.split_once('/'));
    folder.is_some_and(|(name, _)| name.len() == 32)
}

/// A key that passes is a path below any folder, and none of the folder's own hidden files.
pub(super) fn check_key(key: &str) -> Result<(), Failure> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@+=~".contains(&byte);
    let fits =
        |part: &str| !part.is_empty() && !part.starts_with('.') && part.bytes().all(is_plain);
    if key.len() <= KEY_BYTES_MAX && key.split('/').all(fits) {
        return Ok(());
    }
    Err(Failure::Rejected(format!(
        "`{}` is no key: use up to {KEY_BYTES_MAX} ASCII letters, digits and -_.@+=~, with / \
         between parts that are not empty and do not begin with a dot",
        shortened(key.as_bytes())
    )))
}

/// Whether a sound has zeros in the place of its header, as a file system can leave after a crash.
#[must_use]
pub fn is_zeroed_sound(key: &str, content: &[u8]) -> bool {
    let is_sound = key.rsplit_once('.').is_some_and(|(_, end)| end == "wav");
    is_sound && content.iter().take(12).all(|byte| *byte == 0)
}
