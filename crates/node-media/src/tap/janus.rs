//! One connection to the AudioBridge of Janus, with one session and one handle.
//!
//! Janus ends a session whose WebSocket closes. So dropping this leaves the room.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;

use super::websocket::{Dialler, WebSocket};

/// A mixer that takes longer counts as dead.
const ANSWER_WITHIN: Duration = Duration::from_millis(1500);
/// What the descriptions of our rooms begin with. Other rooms are left alone.
const OURS: &str = "rehome:";
const NO_SUCH_ROOM: u64 = 485;
const ROOM_EXISTS: u64 = 486;

pub(super) struct Janus {
    socket: WebSocket,
    pub(super) peer: SocketAddr,
    /// What every request says: the secret, the session and the handle.
    envelope: Value,
    transactions: u64,
}

#[derive(Deserialize)]
pub(super) struct Room {
    #[serde(rename = "room")]
    pub(super) id: u64,
    #[serde(rename = "description")]
    pub(super) name: String,
    #[serde(rename = "num_participants")]
    pub(super) members: usize,
}

impl Janus {
    pub(super) async fn open(dialler: &Dialler, secret: Option<&str>) -> Result<Self, String> {
        let (socket, peer) = dialler.open(Some("janus-protocol")).await?;
        let envelope = secret.map_or_else(|| json!({}), |secret| json!({"apisecret": secret}));
        let mut janus = Self { socket, peer, envelope, transactions: 0 };
        let session = janus.ask("create", None).await?;
        janus.envelope["session_id"] = session["data"]["id"].clone();
        let handle = janus.ask("attach", Some(("plugin", "janus.plugin.audiobridge".into())));
        let handle = handle.await?;
        janus.envelope["handle_id"] = handle["data"]["id"].clone();
        Ok(janus)
    }

    /// The next message. That the session or its room has ended is an error.
    async fn read(&mut self) -> Result<Value, String> {
        loop {
            let message = self.socket.next().await.ok_or("the connection is closed")?;
            let Message::Text(text) = message.map_err(|error| error.to_string())? else { continue };
            let said: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
            let is_over = matches!(said["janus"].as_str(), Some("timeout" | "detached"))
                || said["janus"] == "event"
                    && said["plugindata"]["data"]["audiobridge"] == "destroyed";
            return if is_over { Err("Janus has ended the session".into()) } else { Ok(said) };
        }
    }

    async fn ask(&mut self, verb: &str, more: Option<(&str, Value)>) -> Result<Value, String> {
        self.transactions += 1;
        let mut request = self.envelope.clone();
        request["janus"] = verb.into();
        request["transaction"] = self.transactions.to_string().into();
        if let Some((key, value)) = more {
            request[key] = value;
        }
        let exchange = async {
            let sent = self.socket.send(Message::text(request.to_string())).await;
            sent.map_err(|error| error.to_string())?;
            loop {
                let said = self.read().await?;
                if said["janus"] == "error" {
                    return Err(format!("Janus says {}", said["error"]["reason"]));
                }
                let is_final = verb != "message" || said["janus"] != "ack";
                if is_final && said["transaction"] == request["transaction"] {
                    return Ok(said);
                }
            }
        };
        timeout(ANSWER_WITHIN, exchange).await.map_err(|_| "Janus does not answer")?
    }

    /// Asks the plugin. The error with the code `harmless` counts as a reply.
    async fn bridge(&mut self, body: Value, harmless: Option<u64>) -> Result<Value, String> {
        let said = self.ask("message", Some(("body", body))).await?;
        let data = &said["plugindata"]["data"];
        match data["error_code"].as_u64() {
            Some(code) if Some(code) != harmless => Err(format!("Janus says {}", data["error"])),
            _ => Ok(data.clone()),
        }
    }

    /// Lets some time pass, and then makes sure that the session lives.
    pub(super) async fn stay(&mut self, time: Duration) -> Result<(), String> {
        let broken = async {
            loop {
                if let Err(why) = self.read().await {
                    break why;
                }
            }
        };
        match timeout(time, broken).await {
            Ok(why) => Err(why),
            Err(_) => self.ask("keepalive", None).await.map(drop),
        }
    }

    /// Makes a room, unless it exists.
    pub(super) async fn create(
        &mut self,
        (id, name, pin): (u64, &str, &str),
    ) -> Result<(), String> {
        let create = json!({
            "request": "create", "room": id, "description": format!("{OURS}{name}"), "pin": pin,
            "secret": pin, "sampling_rate": 8000, "allow_rtp_participants": true,
        });
        self.bridge(create, Some(ROOM_EXISTS)).await.map(drop)
    }

    pub(super) async fn exists(&mut self, room: u64) -> Result<bool, String> {
        let said = self.bridge(json!({"request": "exists", "room": room}), None).await?;
        said["exists"].as_bool().ok_or_else(|| "Janus does not say whether a room exists".into())
    }

    /// Enters a room, which is made if need be. Gives the address to which sound is to be sent.
    pub(super) async fn join(
        &mut self,
        (id, name, pin): (u64, &str, &str),
        who: &str,
        hears_at: SocketAddr,
    ) -> Result<SocketAddr, String> {
        self.create((id, name, pin)).await?;
        let join = json!({
            "request": "join", "room": id, "pin": pin, "display": who, "codec": "pcmu",
            "rtp": {"ip": hears_at.ip(), "port": hears_at.port(), "payload_type": 0},
        });
        let joined = self.bridge(join, None).await?;
        let port = u16::deserialize(&joined["rtp"]["port"]).ok().filter(|port| *port != 0);
        // Janus listens on all addresses, and the one that it names is often a guess.
        Ok(SocketAddr::new(self.peer.ip(), port.ok_or("Janus has no port for plain RTP")?))
    }

    pub(super) async fn rooms(&mut self) -> Result<Vec<Room>, String> {
        let said = self.bridge(json!({"request": "list"}), None).await?;
        let ours = |room: &Value| {
            let room = Room::deserialize(room).ok()?;
            Some(Room { name: room.name.strip_prefix(OURS)?.into(), ..room })
        };
        Ok(said["list"].as_array().ok_or("Janus lists no rooms")?.iter().filter_map(ours).collect())
    }

    pub(super) async fn members(&mut self, room: u64) -> Result<Vec<String>, String> {
        let list = json!({"request": "listparticipants", "room": room});
        let said = self.bridge(list, Some(NO_SUCH_ROOM)).await?;
        if said["error_code"] == NO_SUCH_ROOM {
            return Ok(Vec::new());
        }
        let all = said["participants"].as_array().ok_or("Janus lists no participants")?.iter();
        Ok(all.map(|member| member["display"].as_str().unwrap_or_default().into()).collect())
    }

    /// Nothing happens if there is no such room, or if its pin is not `old`.
    pub(super) async fn change_pin(
        &mut self,
        room: u64,
        old: &str,
        new: &str,
    ) -> Result<(), String> {
        let edit = json!({
            "request": "edit", "room": room, "secret": old, "new_secret": new, "new_pin": new,
        });
        self.ask("message", Some(("body", edit))).await.map(drop)
    }

    pub(super) async fn destroy(&mut self, room: u64, pin: &str) -> Result<(), String> {
        let destroy = json!({"request": "destroy", "room": room, "secret": pin});
        self.bridge(destroy, Some(NO_SUCH_ROOM)).await.map(drop)
    }
}

#[cfg(test)]
mod tests;
