//! Posts steps to the server of an application as an engine does, for tools without a runtime.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use call::Question;
use node_clients::failure::Failure;
use node_config::sections::services::HttpUrl;
use tokio::runtime::{Builder, Runtime};

use crate::http::client::Client;

/// A blocking client for one address. It must not be used inside an async runtime.
pub struct StepClient {
    client: Client,
    runtime: Runtime,
}

impl StepClient {
    /// Connects to nothing yet. The error says what is wrong with the URL or the certificates.
    pub fn new(url: &str, secret: Option<&str>, ca_file: Option<&Path>) -> Result<Self, String> {
        let url = HttpUrl::parse(url).map_err(|why| format!("the URL cannot be used: {why}"))?;
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        Ok(Self { client: Client::new(url, secret, ca_file)?, runtime })
    }

    /// Posts a question, and waits for `question.within` at most.
    pub fn post(&self, question: &Question) -> Result<Bytes, Failure> {
        self.runtime.block_on(self.client.post(question, question.within)).result
    }

    /// What the server says about itself to a GET: its version and its events, as JSON.
    pub fn describe(&self, within: Duration) -> Result<Bytes, Failure> {
        self.runtime.block_on(self.client.describe(within)).result
    }
}
