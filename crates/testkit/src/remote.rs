//! An application on a server of its own, as `rehome test-application` gives it to the kit. The kit
//! has no sockets, so its user carries each step there. Virtual time stands still meanwhile.

/// The server of an application.
pub trait Server {
    /// Posts one step as JSON, and returns the outcome as JSON; empty if there is nothing to do.
    ///
    /// # Errors
    /// With a sentence that says why there is no outcome.
    fn post(&self, idempotency_key: &str, call: &str, step: &[u8]) -> Result<Vec<u8>, String>;

    /// Kills the server and starts it again. Returns `false` if that cannot be done.
    fn restart(&self) -> bool {
        false
    }
}
