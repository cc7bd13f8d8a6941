//! Has a relay play a sound, over UDP or HTTP. Engines do that, and so does the relay's tap.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::Bytes;
use call::QuestionId;
use call::media::order::Order;
use http_body_util::Full;
use hyper::Request;
use hyper::header::{CONTENT_TYPE, HOST};
use node_base::audio_file::Playable;
use node_clients::http::Connections;
use node_config::sections::services::HttpUrl;
use serde_bencode::value::Value as Bencoded;

use crate::ng::{Error, Ng};

/// Bytes of a command beside its sound, at most.
const COMMAND_MAX: usize = 256;
/// A piece of silence that fits one packet, and how often it is played to fill 30 s.
const SILENT_TONE: &str = "0/60";
const SILENT_REPEATS: i64 = 500;

pub(crate) struct Player {
    ng: Ng,
    http: Option<Connections>,
}

impl Player {
    pub(crate) fn new(ng: Ng, http: Option<SocketAddr>) -> Result<Self, String> {
        let open = |at| Connections::new(HttpUrl::parse(&format!("http://{at}/ng"))?, None);
        Ok(Self { ng, http: http.map(open).transpose()? })
    }

    /// Begins to play a sound file, and gives its length in milliseconds. With the same cookie, the
    /// sound does not begin anew when another engine repeats the order.
    pub(crate) async fn play(
        &self,
        cookie: &str,
        order: &Order,
        Playable { wav, mp3 }: Playable,
    ) -> Result<u64, Error> {
        let voc = tokio::task::spawn_blocking(move || node_base::audio_file::as_voc(&wav)).await;
        let (file, ms) = voc.ok().flatten().ok_or(Error::Refused("it has no samples".into()))?;
        // An MP3 may fit a datagram where its samples do not, and most versions play it.
        let is_too_long = self.http.is_none() && file.len() + COMMAND_MAX > crate::ng::DATAGRAM_MAX;
        let file = mp3.filter(|_| is_too_long).map_or(file, Vec::from);
        let command = play_command(order, file);
        let message = crate::ng::encode(cookie, &command)?;
        drop(command);
        if message.len() <= crate::ng::DATAGRAM_MAX {
            match self.ng.send(&message).await {
                // Some networks drop the fragments of a long datagram.
                Err(Error::Silent(_)) if self.http.is_some() => {}
                reply => return reply.map(|_| ms),
            }
        }
        let Some(http) = &self.http else {
            let name = &order.relay;
            let why = format!("the prompt is too long for a datagram: give `{name}` its `http`");
            return Err(Error::Refused(why));
        };
        crate::ng::decode(&post(http, message).await.map_err(Error::Silent)?).map(|_| ms)
    }

    /// Plays [`SILENCE`](call::media::order::SILENCE), without sending all its samples.
    pub(crate) async fn play_silence(&self, id: QuestionId, order: &Order) -> Result<(), Error> {
        let piece = node_base::audio_file::tone(SILENT_TONE).map_err(Error::Refused)?;
        let mut command = play_command(order, piece.into());
        command.insert("repeat-times", Bencoded::Int(SILENT_REPEATS));
        self.ng.send(&crate::ng::encode(&id.to_string(), &command)?).await.map(drop)
    }
}

fn play_command(order: &Order, file: Vec<u8>) -> BTreeMap<&'static str, Bencoded> {
    BTreeMap::from([
        ("command", Bencoded::from("play media")),
        ("call-id", order.session.as_str().into()),
        ("from-tag", crate::ng::tag(order.party).into()),
        ("blob", Bencoded::Bytes(file)),
    ])
}

async fn post(http: &Connections, message: Vec<u8>) -> Result<Bytes, String> {
    let request = Request::post(http.url.target.clone())
        .header(HOST, &http.url.host_header)
        .header(CONTENT_TYPE, "application/x-rtpengine-ng")
        .body(Full::new(message.into()));
    let response = http.exchange(request.map_err(|error| error.to_string())?).await;
    Ok(response.map_err(|why| format!("{}: {why}", http.url))?.into_body().unwrap_or_default())
}
