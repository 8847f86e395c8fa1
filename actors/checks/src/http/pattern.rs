//! Regular expression search with a deadline.
//!
//! The worst case of a search is pattern states times text bytes, which can take hours, and a search by `regex` cannot
//! be interrupted. This module steps through the same automata and checks the clock.
//!
//! Invariant: the clock is checked at least once per [`BYTES`] bytes of text.

use std::time::Instant;

use regex_automata::{
    Input,
    hybrid::dfa::DFA,
    nfa::thompson::{self, NFA, State},
    util::{primitives::StateID, syntax},
};

/// Bytes between clock checks. A byte costs at most one step per state.
const BYTES: usize = 32;
/// The lazy DFA gives up after this many cache clears, if it also processes too few bytes per state.
const FRESH_STARTS: usize = 3;
const BYTES_A_STATE: usize = 10;

/// A compiled pattern whose search can time out.
#[derive(Debug)]
pub(super) struct Pattern(Box<DFA>);

/// The deadline passed before the search finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TooLong;

impl Pattern {
    /// Compiles a pattern of at most `most` bytes. If `bytes` is true, it may match invalid UTF-8.
    pub(super) fn new(text: &str, most: usize, bytes: bool) -> Result<Self, String> {
        let config = DFA::config()
            .unicode_word_boundary(true)
            .skip_cache_capacity_check(true)
            .minimum_cache_clear_count(Some(FRESH_STARTS))
            .minimum_bytes_per_state(Some(BYTES_A_STATE));
        let built = DFA::builder()
            .configure(config)
            .syntax(syntax::Config::new().utf8(!bytes))
            .thompson(thompson::Config::new().nfa_size_limit(Some(most)))
            .build(text);
        built
            .map(|dfa| Self(Box::new(dfa)))
            .map_err(|error| format!("cannot use the pattern {text:?}: {error}"))
    }

    /// Returns true if the pattern matches anywhere in the text.
    pub(super) fn is_in(&self, text: &[u8], until: Instant) -> Result<bool, TooLong> {
        match self.run(text, until)? {
            Some(found) => Ok(found),
            None => walk(self.0.get_nfa(), text, until),
        }
    }

    /// Fast path using the lazy DFA. Returns `None` if that gives up: on some word boundaries, or with too many states.
    fn run(&self, text: &[u8], until: Instant) -> Result<Option<bool>, TooLong> {
        let (dfa, mut cache) = (&self.0, self.0.create_cache());
        let Ok(mut state) = dfa.start_state_forward(&mut cache, &Input::new(text)) else {
            return Ok(None);
        };
        for (at, byte) in text.iter().enumerate() {
            look(at, until)?;
            let Ok(next) = dfa.next_state(&mut cache, state, *byte) else { return Ok(None) };
            state = next;
            if state.is_tagged() {
                if state.is_match() || state.is_dead() {
                    return Ok(Some(state.is_match()));
                }
                if state.is_quit() {
                    return Ok(None);
                }
            }
        }
        let end = dfa.next_eoi_state(&mut cache, state);
        Ok(end.ok().filter(|end| !end.is_quit()).map(|end| end.is_match()))
    }
}

fn look(at: usize, until: Instant) -> Result<(), TooLong> {
    if at.is_multiple_of(BYTES) && Instant::now() >= until { Err(TooLong) } else { Ok(()) }
}

/// Fallback that simulates the NFA (K. Thompson, Regular Expression Search Algorithm, 1968).
fn walk(nfa: &NFA, text: &[u8], until: Instant) -> Result<bool, TooLong> {
    let (mut now, mut next) = (States::of(nfa), States::of(nfa));
    for at in 0..=text.len() {
        look(at, until)?;
        // A match may start anywhere.
        if now.reach(nfa, nfa.start_anchored(), text, at) {
            return Ok(true);
        }
        for state in now.reading.drain(..) {
            let to = match nfa.state(state) {
                State::ByteRange { trans } => trans.matches(text, at).then_some(trans.next),
                State::Sparse(transitions) => transitions.matches(text, at),
                State::Dense(transitions) => transitions.matches(text, at),
                _ => None,
            };
            if to.is_some_and(|to| next.reach(nfa, to, text, at + 1)) {
                return Ok(true);
            }
        }
        now.forget();
        std::mem::swap(&mut now, &mut next);
    }
    Ok(false)
}

/// The active NFA states at one position of the text.
struct States {
    /// States that consume a byte.
    reading: Vec<StateID>,
    is_known: Vec<bool>,
    known: Vec<StateID>,
    open: Vec<StateID>,
}

impl States {
    fn of(nfa: &NFA) -> Self {
        let is_known = vec![false; nfa.states().len()];
        Self { reading: Vec::new(), is_known, known: Vec::new(), open: Vec::new() }
    }

    /// Adds a state and its epsilon closure. Returns true if that includes a match state.
    fn reach(&mut self, nfa: &NFA, state: StateID, text: &[u8], at: usize) -> bool {
        self.open.push(state);
        while let Some(state) = self.open.pop() {
            if std::mem::replace(&mut self.is_known[state], true) {
                continue;
            }
            self.known.push(state);
            match nfa.state(state) {
                State::Match { .. } => return true,
                State::Fail => {}
                State::Look { look, next } => {
                    let holds = nfa.look_matcher().matches(*look, text, at);
                    self.open.extend(holds.then_some(*next));
                }
                State::Union { alternates } => self.open.extend(alternates.iter()),
                State::BinaryUnion { alt1, alt2 } => self.open.extend([*alt1, *alt2]),
                State::Capture { next, .. } => self.open.push(*next),
                State::ByteRange { .. } | State::Sparse(_) | State::Dense(_) => {
                    self.reading.push(state);
                }
            }
        }
        false
    }

    fn forget(&mut self) {
        for state in self.known.drain(..) {
            self.is_known[state] = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;

    const MOST: usize = 1 << 20;

    fn soon(millis: u64) -> Instant {
        Instant::now() + Duration::from_millis(millis)
    }

    /// Searches with both the DFA and the NFA, which must agree.
    fn found(pattern: &str, text: &str) -> bool {
        let pattern = Pattern::new(pattern, MOST, true).unwrap();
        let sure = walk(pattern.0.get_nfa(), text.as_bytes(), soon(10_000)).unwrap();
        if let Some(quick) = pattern.run(text.as_bytes(), soon(10_000)).unwrap() {
            assert_eq!(quick, sure);
        }
        assert_eq!(pattern.is_in(text.as_bytes(), soon(10_000)), Ok(sure));
        sure
    }

    proptest! {
        #[test]
        fn it_finds_what_the_library_finds(
            pattern in r"(\^|\\b|\\B)?(a|é|\.|\\w|\\s|\[\^a\]|\(a\|bé\)|\(\?i:É\)){1,4}[*+?]?(\$|\\b|\(\?m:\$\))?",
            text in r"[aébÉ \n]{0,12}",
        ) {
            let expected = regex::bytes::Regex::new(&pattern).unwrap().is_match(text.as_bytes());
            prop_assert_eq!(found(&pattern, &text), expected, "{} {:?}", pattern, text);
        }
    }

    #[test]
    fn what_a_declaration_may_hold_is_compiled() {
        for count in [10, 20, 30, 40, 50, 60, 70, 80, 90, 100, 120, 140, 160] {
            let pattern = format!(r"\w{{{count}}}é");
            let allowed = regex::RegexBuilder::new(&pattern).size_limit(MOST).build().is_ok();
            let compiled = Pattern::new(&pattern, MOST, true);
            assert!(compiled.is_ok() || !allowed, "{pattern}: {compiled:?}");
        }
    }

    #[test]
    fn a_costly_search_ends_with_its_time() {
        for (pattern, letter) in [(r"(a|b)*a(a|b){9000}c", "ab"), (r"\b(\w{9}){3}é\b!", "aé")] {
            let (pattern, text) =
                (Pattern::new(pattern, MOST, true).unwrap(), letter.repeat(1 << 18));
            let began = Instant::now();
            assert_eq!(pattern.is_in(text.as_bytes(), soon(50)), Err(TooLong));
            assert!(began.elapsed() < Duration::from_secs(2), "{:?}", began.elapsed());
        }
    }
}
