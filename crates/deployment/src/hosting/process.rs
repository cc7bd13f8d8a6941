//! The connections to the process of one release at this host.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Mutex;
use std::time::Duration;

use axum::http::request::Builder;
use axum::http::{self, header};
use connector::http::{Connection, Request};
use tokio::net::TcpSocket;
use tokio::time::timeout;

use super::step::{self, Answer, Silence, Step};
use super::{WAY_IN, lock};

/// Above what an engine takes, which then says so itself.
const ANSWER_BYTES_MAX: usize = 128 << 10;
/// An idle connection may cost the application a thread.
const IDLE_MAX: usize = 16;

pub(super) struct Process {
    port: u16,
    idle: Mutex<Vec<Connection>>,
}

impl Process {
    pub(super) fn at(port: u16) -> Self {
        Self { port, idle: Mutex::default() }
    }

    pub(super) async fn post(&self, step: &Step, within: Duration) -> Result<Answer, Silence> {
        let head = http::Request::post("/")
            .header(header::CONTENT_TYPE, "application/json")
            .header("rehome-application", &step.application)
            .header(step::CALL, &step.call)
            .header(step::KEY, &step.key)
            .header(step::SIGNATURE, &step.signature);
        self.ask(head, step.body.clone(), within).await
    }

    /// What the application says of its version and its handlers.
    pub(super) async fn describe(&self, within: Duration) -> Result<Answer, Silence> {
        self.ask(http::Request::get("/"), String::new(), within).await
    }

    async fn ask(&self, head: Builder, body: String, within: Duration) -> Result<Answer, Silence> {
        let head = head.header(header::HOST, format!("127.0.0.1:{}", self.port));
        let request: Request = head.body(body.into()).map_err(|_| Silence::Unreached)?;
        let answer = timeout(within, self.exchange(request)).await;
        answer.map_err(|_| Silence::Broken(format!("no answer within {within:?}")))?
    }

    async fn exchange(&self, request: Request) -> Result<Answer, Silence> {
        let mut without_connection = Silence::Unreached;
        // A server may close a kept connection at any moment. If it takes no new one, it has died.
        if let Some(mut kept) = self.kept()
            && kept.is_ready().await
        {
            match self.exchange_on(kept, request.clone()).await {
                Ok(answer) => return Ok(answer),
                Err(_) => without_connection = Silence::Broken("it has ended meanwhile".into()),
            }
        }
        let connection = self.connect().await.map_err(|_| without_connection)?;
        self.exchange_on(connection, request).await.map_err(|it| Silence::Broken(it.to_string()))
    }

    fn kept(&self) -> Option<Connection> {
        let mut idle = lock(&self.idle);
        idle.retain(|connection| !connection.is_closed());
        idle.pop()
    }

    async fn connect(&self) -> io::Result<Connection> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((*WAY_IN.ip(), 0).into())?;
        let stream = socket.connect((Ipv4Addr::LOCALHOST, self.port).into()).await?;
        stream.set_nodelay(true)?;
        Connection::over(stream).await
    }

    async fn exchange_on(
        &self,
        mut connection: Connection,
        request: Request,
    ) -> io::Result<Answer> {
        let (head, body) = connection.exchange(request, ANSWER_BYTES_MAX).await?.into_parts();
        let body = body.ok_or_else(|| io::Error::other("its answer is too large"))?;
        let mut idle = lock(&self.idle);
        if idle.len() < IDLE_MAX {
            idle.push(connection);
        }
        Ok(Answer {
            status: head.status.as_u16(),
            version: step::header(&head.headers, step::VERSION),
            signature: step::header(&head.headers, step::SIGNATURE).unwrap_or_default(),
            body: body.into(),
        })
    }
}
