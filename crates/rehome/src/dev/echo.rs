//! A bot that repeats what it hears, in either format, so that a voice agent runs without one.

use std::net::{TcpListener, TcpStream};

use tokio_tungstenite::tungstenite::{self, Message};

pub(super) fn start(listener: TcpListener) {
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(|| echo(stream));
        }
    });
}

fn echo(stream: TcpStream) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let mut socket = tungstenite::accept(stream).ok()?;
    loop {
        let message = socket.read().ok()?;
        if message.is_binary()
            || matches!(&message, Message::Text(it) if it.contains("\"payload\""))
        {
            socket.send(message).ok()?;
        }
    }
}
