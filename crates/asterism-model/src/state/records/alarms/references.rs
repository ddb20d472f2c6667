//! Replaces the names of hosts, pools and networks by references to their ids, and back.
//!
//! | | operators see | the state stores |
//! |---|---|---|
//! | the id of an alarm, stored as its *key* | `unreachable:host/p1/a` | `unreachable:host/#3` |
//! | a text | `pool p1 is unreachable` | `pool {pool 1 p1} is unreachable` |
//!
//! A reference in a text has the name of that time, which is used once its object is removed. `apply`
//! converts the alarms of an older level, so a change of this form needs a feature level.

use std::fmt::{self, Write as _};

use super::phrases::Context;
use crate::{
    base::{
        id::{HostId, NetworkId, PoolId},
        problem::Object,
    },
    state::NetworkState,
};

/// An object that can be renamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reference {
    Host(HostId),
    Pool(PoolId),
    Network(NetworkId),
}

/// What a name without a slash stands for.
#[derive(Clone, Copy)]
pub(super) enum Noun {
    Pool,
    Network,
}

/// A part of a stored text.
pub(super) enum Piece<'a> {
    Words(&'a str),
    Name { reference: Reference, last_name: &'a str },
}

/// A host's part of an alarm's key.
pub fn host_key(host: HostId) -> String {
    format!("host/#{}", host.0)
}

impl NetworkState {
    /// The key for an alarm's id, or for an [`Object::key`]. No rename changes it. Unknown names stay.
    pub fn alarm_key(&self, id: &str) -> String {
        let pool = |name: &str| Some(self.pool_named(&name.parse().ok()?)?.id.0);
        map_objects(id, |words| match *words {
            ["host", pool, host] => Some(host_key(self.host_labelled(&format!("{pool}/{host}"))?)),
            ["pool", name] => Some(format!("pool/#{}", pool(name)?)),
            ["pools", one, "and", other] => Some(format!("pools/#{}/and/#{}", pool(one)?, pool(other)?)),
            _ => None,
        })
    }

    /// The id that operators see for a key. A removed host or pool stays a number.
    pub fn alarm_id(&self, key: &str) -> String {
        let pool = |word| self.name_of(Reference::Pool(PoolId(number(word)?)));
        map_objects(key, |words| {
            let object = match *words {
                ["host", host] => Object::Host(self.name_of(Reference::Host(HostId(number(host)?)))?),
                ["pool", one] => Object::Pool(pool(one)?),
                ["pools", one, "and", other] => Object::Pools(vec![pool(one)?, pool(other)?]),
                _ => return None,
            };
            Some(object.key())
        })
    }

    /// Whether the host or a pool of a key has been removed.
    pub fn is_about_removed(&self, key: &str) -> bool {
        references_of_key(key).any(|reference| self.name_of(reference).is_none())
    }

    /// The stored form of a text, with a reference for each label of a host. All other words are names of
    /// `noun`, if there is one.
    pub(super) fn with_references(&self, text: &str, noun: Option<Noun>) -> String {
        map_words(text, |_, word, _| self.find_reference(word, noun))
    }

    /// The stored form of a message, with references also for the pools and networks that it names.
    pub(super) fn message_with_references(&self, text: &str) -> String {
        let mut context = Context::default();
        map_words(text, |gap, word, after| {
            let reference = self.find_reference(word, context.noun_of(gap, word, after));
            context.advance(word, reference.is_some());
            reference
        })
    }

    /// A stored text with the present names.
    pub(super) fn with_names(&self, stored: &str) -> String {
        let texts = pieces(stored).map(|piece| match piece {
            Piece::Words(words) => words.to_owned(),
            Piece::Name { reference, last_name } => {
                self.name_of(reference).unwrap_or_else(|| last_name.into())
            }
        });
        texts.collect()
    }

    fn find_reference(&self, word: &str, noun: Option<Noun>) -> Option<Reference> {
        if word.contains('/') {
            return self.host_labelled(word).map(Reference::Host);
        }
        match noun? {
            Noun::Pool => Some(Reference::Pool(self.pool_named(&word.parse().ok()?)?.id)),
            Noun::Network => Some(Reference::Network(self.network_named(&word.parse().ok()?)?.id)),
        }
    }

    fn host_labelled(&self, label: &str) -> Option<HostId> {
        Some(self.host_named(&label.parse().ok()?)?.id)
    }

    fn name_of(&self, reference: Reference) -> Option<String> {
        match reference {
            Reference::Host(id) => self.hosts.contains_key(&id).then(|| self.host_label(id)),
            Reference::Pool(id) => Some(self.pools.get(&id)?.name.to_string()),
            Reference::Network(id) => Some(self.networks.get(&id)?.name.to_string()),
        }
    }
}

/// Replaces each word for which `find` has a reference. It also gets the gap before the word, and the rest.
fn map_words(text: &str, mut find: impl FnMut(&str, &str, &str) -> Option<Reference>) -> String {
    let (mut stored, mut rest) = (String::new(), text);
    while let Some((gap, word, after)) = next_word(rest) {
        stored += &escaped(gap);
        match find(gap, word, after) {
            Some(reference) => _ = write!(stored, "{{{reference} {word}}}"),
            None => stored += word,
        }
        rest = after;
    }
    stored + &escaped(rest)
}

/// Splits a text into the characters before its first word, that word, and the rest.
fn next_word(text: &str) -> Option<(&str, &str, &str)> {
    let (gap, rest) = text.split_at_checked(text.find(char::is_alphanumeric)?)?;
    let run = rest.split(|char: char| !char.is_alphanumeric() && !"-_./".contains(char)).next()?;
    let (word, after) = rest.split_at_checked(run.trim_end_matches('.').len())?;
    Some((gap, word, after))
}

/// Doubles each opening brace, so that no name of a VM reads as a reference.
pub(super) fn escaped(text: &str) -> String {
    text.replace('{', "{{")
}

pub(super) fn pieces(stored: &str) -> impl Iterator<Item = Piece<'_>> {
    let mut rest = stored;
    std::iter::from_fn(move || {
        let (piece, after) = first_piece(rest)?;
        rest = after;
        Some(piece)
    })
}

fn first_piece(stored: &str) -> Option<(Piece<'_>, &str)> {
    let Some(inside) = stored.strip_prefix('{') else {
        let (words, rest) = stored.split_at_checked(stored.find('{').unwrap_or(stored.len()))?;
        return (!words.is_empty()).then_some((Piece::Words(words), rest));
    };
    if let Some(rest) = inside.strip_prefix('{') {
        return Some((Piece::Words("{"), rest));
    }
    let (inside, rest) = inside.split_once('}')?;
    let (reference, last_name) = match *Vec::from_iter(inside.split(' ')) {
        ["host", id, name] => (Reference::Host(HostId(id.parse().ok()?)), name),
        ["pool", id, name] => (Reference::Pool(PoolId(id.parse().ok()?)), name),
        ["network", id, name] => (Reference::Network(NetworkId(id.parse().ok()?)), name),
        _ => return None,
    };
    Some((Piece::Name { reference, last_name }, rest))
}

/// The host or the pools of a key.
pub(super) fn references_of_key(key: &str) -> impl Iterator<Item = Reference> {
    key.split(':').filter_map(|object| object.split_once('/')).flat_map(|(noun, names)| {
        names.split('/').filter_map(number).filter_map(move |id| match noun {
            "host" => Some(Reference::Host(HostId(id))),
            "pool" | "pools" => Some(Reference::Pool(PoolId(id))),
            _ => None,
        })
    })
}

/// Replaces each object of an id or a key for which `replace` has a result. It gets the object's words.
fn map_objects<'a>(id: &'a str, replace: impl Fn(&[&'a str]) -> Option<String>) -> String {
    let objects =
        id.split(':').map(|object| replace(&Vec::from_iter(object.split('/'))).unwrap_or(object.into()));
    Vec::from_iter(objects).join(":")
}

fn number(word: &str) -> Option<u32> {
    word.strip_prefix('#')?.parse().ok()
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(id) => write!(f, "host {}", id.0),
            Self::Pool(id) => write!(f, "pool {}", id.0),
            Self::Network(id) => write!(f, "network {}", id.0),
        }
    }
}
