//! Watches what each store holds, and brings it the chunks that others have and it lacks.
//!
//! The engine of a host fetches for itself. Engines with files of their own do not know each
//! other's admin addresses, so their balancers carry for them. An empty store gets the past in the
//! same way as any store gets the last second.

use std::time::Duration;

use node_base::log::limiter::LogLimiter;
use node_stores::events::{Held, Question};

use super::Feed;
use super::source::{Source, Unanswered};
use super::unshared::Unshared;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The same for a process that has no store for us.
const LOOK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// Each store gets a task of its own, so that a silent one holds up no other.
pub(super) fn start(feed: &Feed) {
    for index in 0..feed.0.sources.len() {
        tokio::spawn(watch(feed.clone(), index));
    }
}

async fn watch(feed: Feed, index: usize) {
    let target = &feed.0.sources[index];
    let is_filled_here = target.is_own() || feed.0.config.member.is_none();
    let failure_log = LogLimiter::default();
    let mut unshared = if target.is_own() { Unshared::of(&feed) } else { None };
    loop {
        let mut pause = LOOK_EVERY;
        let look = target.look().await;
        confirm_own_log(&feed);
        match look {
            Ok(held) if held.is_durable => {
                if let Some(unshared) = &mut unshared {
                    unshared.review(&feed, &held).await;
                }
                let ahead = ahead_of(&feed, &held);
                target.compare(&held, ahead.iter().map(|(_, held)| held.clone()).collect());
                if is_filled_here
                    && let Err(why) = fill(target, held, ahead).await
                    && let Some(left_out) = failure_log.admit()
                {
                    tracing::info!(site = target.site, left_out, "events are not copied: {why}");
                }
            }
            Err(Unanswered::NoStore | Unanswered::Unfit(_)) => pause = LOOK_AGAIN_AFTER,
            Ok(_) | Err(Unanswered::Refused(_) | Unanswered::Failed(_)) => {}
        }
        tokio::time::sleep(pause).await;
    }
}

/// Tells the store of this process what the others hold, if all of them have said that.
fn confirm_own_log(feed: &Feed) {
    let Some(own) = &feed.0.own else { return };
    let mut others = Vec::new();
    for source in feed.0.sources.iter().filter(|source| !source.is_own()) {
        let Some(held) = source.held() else { return };
        others.push(held.cursor);
    }
    own.confirm(others);
}

/// The stores that hold something which this one lacks.
fn ahead_of<'a>(feed: &'a Feed, own: &Held) -> Vec<(&'a Source, Held)> {
    let all = feed.0.sources.iter().filter_map(|source| Some((source, source.held()?)));
    all.filter(|(_, held)| held.is_durable && !own.cursor.covers(&held.cursor)).collect()
}

async fn fill(
    target: &Source,
    mut held: Held,
    ahead: Vec<(&Source, Held)>,
) -> Result<(), Unanswered> {
    for (source, goal) in ahead {
        while !held.cursor.covers(&goal.cursor) {
            let chunks = source.bytes(&Question::Chunks(held.cursor.clone())).await?;
            target.extend(held.log.clone(), chunks).await?;
            let after = target.look().await?;
            // The source may have begun anew since it was looked at.
            if after == held {
                break;
            }
            held = after;
        }
    }
    Ok(())
}
