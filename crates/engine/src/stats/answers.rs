//! How callers were answered, and how long they waited for a first response above 100. Each call
//! counts once, when the state that explains the response is stored.

use std::time::Duration;

/// The statuses that are counted apart: the final ones that the IANA lists and an INVITE can get.
const STATUSES: [u16; 56] = [
    200, 300, 301, 302, 305, 380, 400, 401, 402, 403, 404, 405, 406, 407, 408, 410, 413, 414, 415,
    416, 417, 420, 421, 422, 428, 430, 433, 436, 437, 438, 440, 480, 481, 482, 483, 484, 485, 486,
    487, 488, 491, 493, 500, 501, 502, 503, 504, 505, 513, 580, 600, 603, 604, 606, 607, 608,
];

/// Upper bounds of the ranges of time, in milliseconds. What took longer has a range of its own.
const BOUNDS_MS: [u64; 13] =
    [5, 10, 25, 50, 100, 250, 500, 1_000, 2_000, 3_000, 5_000, 10_000, 30_000];

/// Counters since the start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answers {
    by_status: [u64; STATUSES.len()],
    by_time: [u64; BOUNDS_MS.len() + 1],
    /// What all set-ups took together.
    pub set_up_sum: Duration,
}

impl Default for Answers {
    fn default() -> Self {
        let (by_status, by_time) = ([0; STATUSES.len()], [0; BOUNDS_MS.len() + 1]);
        Self { by_status, by_time, set_up_sum: Duration::ZERO }
    }
}

impl std::ops::AddAssign for Answers {
    fn add_assign(&mut self, Self { by_status, by_time, set_up_sum }: Self) {
        let sums = self.by_status.iter_mut().chain(&mut self.by_time);
        sums.zip(by_status.into_iter().chain(by_time)).for_each(|(sum, count)| *sum += count);
        self.set_up_sum += set_up_sum;
    }
}

impl Answers {
    pub(crate) fn note(&mut self, answered: call::Answered) {
        if let Some(time) = answered.set_up_in {
            self.by_time[BOUNDS_MS.partition_point(|ms| Duration::from_millis(*ms) < time)] += 1;
            self.set_up_sum += time;
        }
        // RFC 3261 §8.1.3.2: a status that is not known is "equivalent to the x00 response code of
        // that class".
        let place = |status: u16| STATUSES.binary_search(&status).ok();
        if let Some(at) = answered.status.and_then(|it| place(it).or(place(it / 100 * 100))) {
            self.by_status[at] += 1;
        }
    }

    /// Each status that was given, with its count.
    pub fn by_status(&self) -> impl Iterator<Item = (u16, u64)> {
        STATUSES.into_iter().zip(self.by_status).filter(|(_, count)| *count > 0)
    }

    /// The set-ups of each range of time, with the end of the range in milliseconds.
    pub fn by_time(&self) -> impl Iterator<Item = (Option<u64>, u64)> {
        BOUNDS_MS.into_iter().map(Some).chain([None]).zip(self.by_time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_status_counts_as_the_first_of_its_class() {
        assert!(STATUSES.is_sorted() && BOUNDS_MS.is_sorted());
        let mut answers = Answers::default();
        for status in 200..700 {
            answers.note(call::Answered { set_up_in: None, status: Some(status) });
        }
        assert_eq!(answers.by_status().map(|(_, count)| count).sum::<u64>(), 500);
        assert!(answers.by_status().any(|counted| counted == (486, 1)));
        assert!(answers.by_status().any(|counted| counted == (600, 95)));
    }

    #[test]
    fn a_bound_belongs_to_the_range_below_it() {
        let mut answers = Answers::default();
        for ms in [5, 6, 30_001] {
            let set_up_in = Some(Duration::from_millis(ms));
            answers.note(call::Answered { set_up_in, status: None });
        }
        let counted: Vec<_> = answers.by_time().filter(|(_, count)| *count > 0).collect();
        assert_eq!(counted, [(Some(5), 1), (Some(10), 1), (None, 1)]);
    }
}
