//! Matches digits against the patterns of libphonenumber, without compiling or allocating.
//!
//! A pattern has digits, `.` for any key, `[1-35]`, `(a|b)`, `?`, `{n}` and `{n,m}`. An alternative
//! may begin with the condition `(?=a)`. `generate.py` refuses everything else, and no pattern
//! comes from outside. All ways through a pattern are followed at once, so nothing backtracks.

/// Each bit is a place between two keys. The lowest one is the beginning.
type Places = u64;

/// No pattern takes so many keys, so further ones change no result.
const KEYS_MAX: usize = 62;

/// What the length of a row of keys says.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    /// They are a whole number.
    Whole,
    /// More may follow.
    Prefix,
    /// They may end with digits that an exchange ignores.
    Overdialled,
}

/// A set of numbers. The empty pattern has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pattern(pub(crate) &'static str);

impl Pattern {
    /// Whether the keys are one of the numbers. A prefix may be shorter or longer than that.
    pub(crate) fn has(self, keys: &str, length: Length) -> bool {
        let ends = self.ends(keys, length == Length::Prefix);
        match length {
            Length::Whole => ends >> keys.len().min(KEYS_MAX) != 0,
            Length::Prefix | Length::Overdialled => ends != 0,
        }
    }

    /// The keys behind the longest beginning that the pattern has.
    pub(crate) fn behind(self, keys: &str) -> Option<&str> {
        keys.get(self.ends(keys, false).checked_ilog2()? as usize..)
    }

    #[inline]
    fn ends(self, keys: &str, may_go_on: bool) -> Places {
        if self.0.is_empty() {
            return 0;
        }
        let keys = &keys.as_bytes()[..keys.len().min(KEYS_MAX)];
        Matcher { rest: self.0.as_bytes(), keys, may_go_on }.alternatives(1)
    }
}

/// Each method reads one part of the pattern, and returns where that part can end in the keys.
#[derive(Clone, Copy)]
struct Matcher<'a> {
    rest: &'static [u8],
    keys: &'a [u8],
    /// Whatever the pattern wants behind the last key counts as found.
    may_go_on: bool,
}

impl Matcher<'_> {
    fn take(&mut self, sign: u8) -> bool {
        let is_next = self.rest.first() == Some(&sign);
        if is_next {
            self.rest = &self.rest[1..];
        }
        is_next
    }

    fn alternatives(&mut self, starts: Places) -> Places {
        let mut ends = self.sequence(starts);
        while self.take(b'|') {
            ends |= self.sequence(starts);
        }
        ends
    }

    fn sequence(&mut self, mut places: Places) -> Places {
        while !matches!(self.rest.first(), None | Some(b'|' | b')')) {
            places = self.repetition(places);
        }
        places
    }

    fn repetition(&mut self, starts: Places) -> Places {
        let at_item = *self;
        let mut places = self.item(starts);
        if self.take(b'?') {
            return starts | places;
        }
        if !self.take(b'{') {
            return places;
        }
        let fewest = self.count();
        let most = if self.take(b',') { self.count() } else { fewest };
        self.take(b'}');
        let mut ends = if fewest == 0 { starts } else { 0 };
        for count in 1..=most {
            if places == 0 {
                break;
            }
            if count >= fewest {
                ends |= places;
            }
            let mut again = at_item;
            places = again.item(places);
        }
        ends
    }

    fn count(&mut self) -> u8 {
        let mut count = 0;
        while let [digit @ b'0'..=b'9', rest @ ..] = self.rest {
            count = count * 10 + (digit - b'0');
            self.rest = rest;
        }
        count
    }

    fn item(&mut self, starts: Places) -> Places {
        if self.take(b'(') {
            let is_condition = self.take(b'?') && self.take(b'=');
            let ends = self.alternatives(starts);
            self.take(b')');
            return if is_condition && ends != 0 { starts } else { ends };
        }
        if self.take(b'.') {
            return self.advance(starts, 0, u8::MAX);
        }
        if !self.take(b'[') {
            return self.range(starts);
        }
        let mut ends = 0;
        while !self.take(b']') {
            ends |= self.range(starts);
        }
        ends
    }

    fn range(&mut self, starts: Places) -> Places {
        let lowest = self.digit();
        let highest = if self.take(b'-') { self.digit() } else { lowest };
        self.advance(starts, lowest, highest)
    }

    fn digit(&mut self) -> u8 {
        *self.rest.split_off_first().expect("generate.py writes only whole patterns")
    }

    fn advance(&self, mut starts: Places, lowest: u8, highest: u8) -> Places {
        let mut ends = 0;
        while starts != 0 {
            let place = starts.trailing_zeros();
            starts &= starts - 1;
            match self.keys.get(place as usize) {
                Some(key) if (lowest..=highest).contains(key) => ends |= 1 << (place + 1),
                None if self.may_go_on => ends |= 1 << place,
                Some(_) | None => {}
            }
        }
        ends
    }
}
