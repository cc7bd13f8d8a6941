//! Tries several ways to one result, each a moment after the one before (RFC 8305 §5).
//!
//! A slow attempt goes on beside the later ones, so only what may be done twice belongs here.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::timeout;

/// The next attempt begins after this, or as soon as one has failed.
const HEAD_START: Duration = Duration::from_millis(250);

/// The first success, or else the last failure; `none` if there are no attempts.
pub async fn first_success<T, E>(
    attempts: Vec<impl Future<Output = Result<T, E>>>,
    none: E,
) -> Result<T, E> {
    let (mut untried, mut running, mut last) =
        (attempts.into_iter(), FuturesUnordered::new(), none);
    loop {
        running.extend(untried.next());
        match timeout(HEAD_START, running.next()).await {
            Ok(Some(Ok(found))) => return Ok(found),
            Ok(Some(Err(error))) => last = error,
            Ok(None) => return Err(last),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn neither_a_mute_attempt_nor_a_failed_one_hides_the_next() {
        let attempt = async |result: Option<Result<u8, u8>>| match result {
            Some(result) => result,
            None => std::future::pending().await,
        };
        for (results, expected) in [
            (vec![None, Some(Err(1)), Some(Ok(2)), Some(Ok(3))], Ok(2)),
            (vec![Some(Err(1)), Some(Err(2))], Err(2)),
            (vec![], Err(0)),
        ] {
            let first = first_success(results.into_iter().map(attempt).collect(), 0);
            assert_eq!(timeout(Duration::from_secs(60), first).await, Ok(expected));
        }
    }
}
