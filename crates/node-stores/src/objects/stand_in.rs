//! Answers a request to a volume. While its disk is full, fails or hangs, the mirror stands in.
//!
//! The mirror then also answers the reads, because it has objects that this volume lacks. A request
//! is passed on at most once.

use std::time::Duration;

use bytes::Bytes;
use node_clients::failure::Failure;

use super::channel::{Answer, Request};
use super::object::is_zeroed_sound;
use super::source::Source;
use super::volume::Volume;

/// How often a request that waits for the disk looks whether that hangs.
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(super) async fn answer(
    volume: &Volume,
    request: &Request,
    content: &dyn Source,
) -> Result<(Answer, Bytes), Failure> {
    let mut here = Box::pin(answer_here(volume, request, content));
    let Some(passed_on) = request.passed_on() else { return here.await };
    let ask_mirror = || Box::pin(volume.pass_on(&passed_on, content));
    if volume.has_bad_disk() && volume.has_good_mirror() {
        return match ask_mirror().await {
            Some(answer) => Ok(answer),
            None => here.await,
        };
    }
    let instead = async {
        while !volume.has_bad_disk() {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        ask_mirror().await
    };
    let answer = tokio::select! {
        biased;
        answer = &mut here => answer,
        Some(answer) = instead => Ok(answer),
    };
    match answer {
        Err(failure) if volume.has_bad_disk() => ask_mirror().await.ok_or(failure),
        answer => answer,
    }
}

async fn answer_here(
    volume: &Volume,
    request: &Request,
    content: &dyn Source,
) -> Result<(Answer, Bytes), Failure> {
    let done = |()| Answer::Done;
    let answer = match request {
        Request::Get { key, is_passed_on } => match volume.get(key).await? {
            Some(content) if !is_passed_on && is_zeroed_sound(key, &content) => {
                return Ok((Answer::Done, volume.repair(key).await.unwrap_or(content)));
            }
            Some(content) => return Ok((Answer::Done, content)),
            None => Answer::Absent,
        },
        Request::Put { key, .. } => volume.change(key, Some(content)).await.map(done)?,
        Request::Delete { key, .. } => volume.change(key, None).await.map(done)?,
        Request::List { prefix, after, .. } => Answer::Page(volume.list(prefix, after)),
        Request::Offer { versions } => volume.wanted(versions).await?,
        Request::Copy { key, version } => {
            volume.take(key.clone(), *version, content).await.map(done)?
        }
    };
    Ok((answer, Bytes::new()))
}
