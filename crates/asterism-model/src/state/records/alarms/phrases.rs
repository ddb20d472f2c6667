//! Finds the places in a message where a pool or a network is named. A network may be called `test` or
//! `link`, so the word alone proves nothing.
//!
//! Only the leader reads messages in this way, before it proposes them. `apply` never does, so these rules
//! may change with the messages.

use super::references::Noun;

/// What the words so far say about the next one.
#[derive(Default)]
pub(super) struct Context {
    /// What the next word names.
    noun: Option<Noun>,
    /// Whether `noun` was a plural, so that more names may follow.
    is_list: bool,
    /// The number of words so far between backticks; `None` outside of them.
    command_words: Option<usize>,
    /// What that command is about, until its name has appeared.
    operand: Option<Noun>,
}

impl Context {
    /// What `word` names, if it is a name at all.
    pub fn noun_of(&mut self, gap: &str, word: &str, after: &str) -> Option<Noun> {
        for _ in gap.matches('`') {
            (self.command_words, self.operand) = (self.command_words.xor(Some(0)), None);
        }
        let follows_directly = matches!(gap, "" | " ") || self.is_list && gap == ", ";
        if !follows_directly {
            (self.noun, self.operand) = (None, None);
        }
        // As in `web (blue)`.
        let is_network_of_vm = gap.ends_with('(') && after.starts_with(')');
        let noun = self.operand.or(self.noun).or(is_network_of_vm.then_some(Noun::Network));
        noun.filter(|_| !(self.is_list && word == "and"))
    }

    pub fn advance(&mut self, word: &str, is_name: bool) {
        self.operand = match (self.command_words, word) {
            (Some(1), "pool") => Some(Noun::Pool),
            (Some(1), "network" | "firewall" | "topology" | "explain" | "verify") => Some(Noun::Network),
            // This word was the verb of a subcommand.
            (Some(2), _) if !is_name => self.operand,
            _ => None,
        };
        self.command_words = self.command_words.map(|count| count.saturating_add(1));
        (self.noun, self.is_list) = match word {
            _ if self.is_list && (is_name || word == "and") => (self.noun, true),
            _ if is_name => (None, false),
            "pool" | "pools" => (Some(Noun::Pool), word == "pools"),
            "network" | "networks" => (Some(Noun::Network), word == "networks"),
            _ => (None, false),
        };
    }
}
