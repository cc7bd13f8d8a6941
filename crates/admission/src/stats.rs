//! The counters of the stage: plain numbers, to which `node` gives the names of metrics.

/// Requests since the start. One that is repeated counts again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, derive_more::AddAssign)]
#[non_exhaustive]
pub struct Stats {
    /// Answered with 401 or 407.
    pub challenged: u64,
    /// Of them, those whose nonce was too old, or given to another address.
    pub stale: u64,
    /// Of them, those whose credentials another request had used.
    pub replayed: u64,
    /// With credentials that lack `qop`, where that is not allowed.
    pub without_qop: u64,
    /// With a password that was proven by SHA-256.
    pub proven_sha256: u64,
    /// The same by MD5.
    pub proven_md5: u64,
    /// With a wrong password.
    pub wrong_passwords: u64,
    /// With the name of no user.
    pub unknown_users: u64,
    /// Of a user who has no hash for the algorithm that the phone chose.
    pub no_hash: u64,
    /// Refused because their source waits.
    pub told_to_wait: u64,
    /// Refused because their user is locked.
    pub locked: u64,
    /// Whose From, or whose To in a REGISTER, was not the user's.
    pub wrong_from: u64,
    /// Refused for their destination.
    pub barred: u64,
    /// Refused because only peers are served.
    pub not_peers: u64,
    /// Refused because the directory did not answer.
    pub no_directory: u64,
    /// Judged without the user's registrations, because too many were being read.
    pub not_read: u64,
    /// Emergency calls that passed.
    pub emergencies: u64,
    /// Of them, those of strangers.
    pub emergencies_of_strangers: u64,
    /// Emergency calls of strangers beyond their bound.
    pub emergencies_refused: u64,
}
