//! The clients that send commands to one relay, over UDP and HTTP.

use std::collections::BTreeMap;

use bytes::Bytes;
use call::QuestionId;
use call::media::order::Order;
use http_body_util::Full;
use hyper::Request;
use hyper::header::{CONTENT_TYPE, HOST};
use serde_bencode::value::Value as Bencoded;
use tokio::sync::watch::Sender;

use crate::config::media;
use crate::config::services::HttpUrl;
use crate::connections::Connections;
use crate::ng::{self, Error, Ng};

pub(super) struct Relay {
    pub(super) config: media::Relay,
    pub(super) ng: Ng,
    http: Option<Connections>,
    /// Changes with each probe that has found something.
    pub(super) probes: Sender<()>,
}

impl Relay {
    pub(super) fn new(config: &media::Relay) -> Result<Self, String> {
        let http = |at| Connections::new(HttpUrl::parse(&format!("http://{at}/ng"))?, None);
        Ok(Self {
            config: config.clone(),
            ng: Ng::new(config.control),
            http: config.http.map(http).transpose()?,
            probes: Sender::new(()),
        })
    }

    /// Begins to play a sound file, and gives its length in milliseconds. The question is the
    /// cookie, so the sound does not begin anew when another engine repeats the order.
    pub(super) async fn play(
        &self,
        id: QuestionId,
        order: &Order,
        sound: Bytes,
    ) -> Result<u64, Error> {
        let command = BTreeMap::from([
            ("command", Bencoded::from("play media")),
            ("call-id", order.session.as_str().into()),
            ("from-tag", ng::tag(order.party).into()),
            ("blob", Bencoded::Bytes(sound.into())),
        ]);
        let message = ng::encode(&id.to_string(), &command)?;
        drop(command);
        let reply = match &self.http {
            Some(http) => ng::decode(&post(http, message).await.map_err(Error::Silent)?)?,
            None if message.len() <= ng::DATAGRAM_MAX => self.ng.send(&message).await?,
            None => {
                let name = &self.config.name;
                let why = format!("the sound is too long for a datagram: give `{name}` its `http`");
                return Err(Error::Refused(why));
            }
        };
        Ok(reply["duration"].as_u64().unwrap_or(0))
    }
}

async fn post(http: &Connections, message: Vec<u8>) -> Result<Bytes, String> {
    let request = Request::post(http.url.target.clone())
        .header(HOST, &http.url.host_header)
        .header(CONTENT_TYPE, "application/x-rtpengine-ng")
        .body(Full::new(message.into()));
    let response = http.exchange(request.map_err(|error| error.to_string())?).await;
    Ok(response.map_err(|why| format!("{}: {why}", http.url))?.into_body().unwrap_or_default())
}
