//! Groups keys by glob patterns such as `cart:*`, in bounded memory. No I/O.
//!
//! Words that look like IDs become `*` at once. Other variable words, such as user names, produce many patterns of low
//! weight. Those are folded: each loses its last word until it merges into a heavy pattern, or finally into [`ANY`].

use std::collections::HashMap;

/// The pattern of the keys that have nothing in common.
pub const ANY: &[u8] = b"*";
/// The number of patterns at which those of low weight are folded.
const CAPACITY: usize = 1 << 14;
/// Only this much of a key counts towards its pattern.
const KEY_BYTES_MAX: usize = 200;
/// A summary lists patterns that have more than 1/`LISTED` of the total weight.
const LISTED: u64 = 500;
/// A word that takes more values than this counts as variable, except for values with unusually high weight.
const FIXED_WORDS_MAX: u64 = 16;

/// What is summed for each pattern.
pub trait Weight: Default {
    /// Adds `other`.
    fn add(&mut self, other: &Self);

    /// How much the pattern matters.
    fn weight(&self) -> u64;
}

impl Weight for u64 {
    fn add(&mut self, other: &Self) {
        *self += other;
    }

    fn weight(&self) -> u64 {
        *self
    }
}

type Table<T> = HashMap<Vec<u8>, T>;

/// Sums by pattern. Each key counts in exactly one.
#[derive(Debug, Default)]
pub struct Patterns<T> {
    table: Table<T>,
    scratch: Vec<u8>,
}

impl<T: Weight> Patterns<T> {
    /// Counts a key.
    pub fn add_key(&mut self, key: &[u8], amount: &T) {
        mask_ids(key, &mut self.scratch);
        add(&mut self.table, &self.scratch, amount);
        if self.table.len() >= CAPACITY {
            self.shrink(CAPACITY / 4);
        }
    }

    /// Counts a pattern that [`Self::heaviest`] returned.
    pub fn add_pattern(&mut self, pattern: &[u8], amount: &T) {
        add(&mut self.table, pattern, amount);
    }

    /// At most `limit` patterns, in enough detail to be merged with others.
    #[must_use]
    pub fn heaviest(mut self, limit: usize) -> Vec<(Vec<u8>, T)> {
        let mut rank = limit;
        while self.table.len() > limit.max(1) {
            rank /= 2;
            self.shrink(rank);
        }
        self.sorted()
    }

    /// The patterns that are worth showing, heaviest first.
    #[must_use]
    pub fn summary(mut self) -> Vec<(Vec<u8>, T)> {
        let floor = self.table.values().map(T::weight).sum::<u64>() / LISTED;
        self.fold(floor, true);
        self.sorted()
    }

    fn sorted(self) -> Vec<(Vec<u8>, T)> {
        let mut all: Vec<_> = self.table.into_iter().collect();
        all.sort_by(|a, b| (b.1.weight(), &a.0).cmp(&(a.1.weight(), &b.0)));
        all
    }

    /// Folds all but the `rank` heaviest patterns. A new pattern is kept only if at least two were merged into it.
    fn shrink(&mut self, rank: usize) {
        let mut weights: Vec<u64> = self.table.values().map(T::weight).collect();
        let floor = *weights.select_nth_unstable_by(rank, |a, b| b.cmp(a)).1;
        self.fold(floor, false);
    }

    /// Folds the patterns that weigh at most `floor`, longest first, so that they can add up at each length.
    fn fold(&mut self, floor: u64, folds_crowds: bool) {
        let mut levels: Vec<Table<T>> = Vec::new();
        for (pattern, amount) in self.table.drain() {
            let level = depth(&pattern);
            levels.resize_with(levels.len().max(level + 1), Table::new);
            levels[level].insert(pattern, amount);
        }
        while let Some(level) = levels.pop() {
            let mut families = HashMap::<Vec<u8>, (u64, u64)>::new();
            for (pattern, amount) in level.iter().filter(|_| folds_crowds) {
                let (count, weight) = families.entry(parent(pattern)).or_default();
                (*count, *weight) = (*count + 1, *weight + amount.weight());
            }
            for (pattern, amount) in level {
                let parent = parent(&pattern);
                let floor = match families.get(&parent) {
                    Some(&(count, weight)) if count > FIXED_WORDS_MAX && parent != ANY => {
                        (5 * floor).max(4 * weight / count)
                    }
                    _ => floor,
                };
                if amount.weight() > floor || pattern == ANY {
                    self.table.insert(pattern, amount);
                } else {
                    add(&mut levels[depth(&parent)], &parent, &amount);
                }
            }
        }
    }
}

fn add<T: Weight>(table: &mut Table<T>, pattern: &[u8], amount: &T) {
    match table.get_mut(pattern) {
        Some(sum) => sum.add(amount),
        None => table.entry(pattern.to_vec()).or_default().add(amount),
    }
}

const fn is_letter(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || !byte.is_ascii()
}

/// Alternating words and separators.
fn runs(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.chunk_by(|a, b| is_letter(*a) == is_letter(*b))
}

/// The length of `text` without the letters, or the separators, at its end.
fn without_last(text: &[u8], letters: bool) -> usize {
    let last = text.iter().rposition(|byte| is_letter(*byte) != letters);
    last.map_or(0, |index| index + 1)
}

/// Appends `*`. Consecutive IDs with only separators between them share one `*`.
fn push_wildcard(pattern: &mut Vec<u8>) {
    let start = without_last(pattern, false);
    match pattern[start..].iter().position(|byte| *byte == b'*') {
        Some(index) => pattern.truncate(start + index + 1),
        None => pattern.push(b'*'),
    }
}

fn mask_ids(key: &[u8], pattern: &mut Vec<u8>) {
    pattern.clear();
    for run in runs(&key[..key.len().min(KEY_BYTES_MAX)]) {
        let digits = run.iter().filter(|byte| byte.is_ascii_digit()).count();
        // A group of a UUID can lack digits.
        let may_be_hex = digits > 0 || (run.len() >= 4 && pattern.ends_with(b"*-"));
        let (name, number) = run.split_at(run.len() - digits);
        if may_be_hex && run.iter().all(u8::is_ascii_hexdigit) {
            push_wildcard(pattern);
        } else if digits == 0 || (digits == 1 && run.len() <= 8) {
            pattern.extend_from_slice(run);
        } else if number.iter().all(u8::is_ascii_digit) {
            pattern.extend_from_slice(name);
            pattern.push(b'*');
        } else {
            push_wildcard(pattern);
        }
    }
    if key.len() > KEY_BYTES_MAX {
        push_wildcard(pattern);
    }
}

/// The pattern without its last word. Its [`depth`] is lower, except for [`ANY`].
fn parent(pattern: &[u8]) -> Vec<u8> {
    let trimmed = &pattern[..without_last(pattern, false)];
    let mut parent = trimmed[..without_last(trimmed, true)].to_vec();
    push_wildcard(&mut parent);
    parent
}

fn depth(pattern: &[u8]) -> usize {
    runs(pattern).filter(|run| is_letter(run[0])).count() + usize::from(pattern != ANY)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A word without digits, different for each number.
    fn word(number: u64) -> String {
        let mixed = number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes();
        let letter = |byte: u8| char::from(b'g' + byte % 20);
        mixed.map(letter).iter().collect()
    }

    fn summary(keys: impl Iterator<Item = String>) -> Vec<(String, u64)> {
        let (mut found, mut merged) = (Patterns::default(), Patterns::default());
        for key in keys {
            found.add_key(key.as_bytes(), &1_u64);
            assert!(found.table.len() < CAPACITY);
        }
        let heaviest = found.heaviest(1000);
        assert!(heaviest.len() <= 1000);
        for (pattern, count) in heaviest {
            merged.add_pattern(&pattern, &count);
        }
        let named = |(pattern, count)| (String::from_utf8(pattern).unwrap(), count);
        merged.summary().into_iter().map(named).collect()
    }

    #[test]
    fn ids_become_wildcards() {
        let long = format!("page:{}", "x".repeat(300));
        for (key, expected) in [
            ("cart:17", "cart:*"),
            ("user:17:feed:2027-01-04", "user:*:feed:*"),
            ("user:{17}:cart", "user:{*}:cart"),
            ("bull:jobs:events", "bull:jobs:events"),
            ("api:v2:oauth2:Zk3j9Qx", "api:v2:oauth2:*"),
            ("order42", "order*"),
            ("meta-0f8fad5b-dead-469f-a165-70867728950e", "meta-*"),
            ("größe:12", "größe:*"),
            ("", ""),
            (&long, &format!("{}*", &long[..KEY_BYTES_MAX])),
        ] {
            let mut pattern = Vec::new();
            mask_ids(key.as_bytes(), &mut pattern);
            assert_eq!(String::from_utf8(pattern).unwrap(), expected);
        }
    }

    #[test]
    fn every_pattern_folds_into_any() {
        let odd: [&[u8]; 7] = [b"", b"::", b"*:*", b"**", b"{a}:*:b", b"a*b", b"\0\xff\n*"];
        for start in odd {
            let mut pattern = start.to_vec();
            while pattern != ANY {
                let next = parent(&pattern);
                assert!(depth(&next) < depth(&pattern), "{start:?}");
                pattern = next;
            }
        }
    }

    #[test]
    fn a_million_keys_without_a_pattern_are_one_row_and_hide_no_pattern() {
        let noise = (0..1_000_000).map(word);
        let late = (0..40_000).map(|it| match it % 4 {
            0 => format!("cart:{it}"),
            _ => format!("user:{}:profile", word(it)),
        });
        let expected = [("*", 1_000_000), ("user:*", 30_000), ("cart:*", 10_000)];
        let expected = expected.map(|(pattern, count)| (pattern.to_owned(), count));
        assert_eq!(summary(noise.chain(late)), expected);
    }

    #[test]
    fn a_few_dozen_names_are_variable_unless_one_stands_out() {
        let tenants = (0..500).map(|it| format!("tenant:{}:{it}", word(it % 50)));
        let large = (0..300).map(|it| format!("tenant:large:{it}"));
        let expected = [("tenant:*", 500), ("tenant:large:*", 300)];
        let expected = expected.map(|(pattern, count)| (pattern.to_owned(), count));
        assert_eq!(summary(tenants.chain(large)), expected);
    }
}
