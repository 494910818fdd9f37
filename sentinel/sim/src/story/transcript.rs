//! What happened in a story, as people read it: the world's log with names for addresses, and nothing said twice.

use duke_resp::Frame;

use crate::world::World;

/// What repeats what another line tells.
const REPEATED: [&str; 12] = [
    "+config-update-from",
    "+convert-to-slave",
    "+failover-end",
    "+failover-state",
    "+fix-slave-config",
    "+new-epoch",
    "+promoted-slave",
    "+role-change",
    "+sentinel",
    "+slave ",
    "is told",
    "starts",
];

/// How far a world's log was told, and in which words.
#[derive(Debug)]
pub(super) struct Transcript {
    told: usize,
    /// What is written in another way.
    names: Vec<(String, String)>,
}

impl Default for Transcript {
    fn default() -> Self {
        Self {
            told: 0,
            names: vec![("127.0.0.1:1".to_owned(), "nobody".to_owned())],
        }
    }
}

impl Transcript {
    /// What has happened so far is not told.
    pub(super) fn skip(&mut self, world: &World) {
        self.told = world.log().len();
    }

    /// Ids and addresses are told as names. Whoever lost its disk has another id.
    pub(super) fn learn_names(&mut self, world: &World) {
        for (name, id, address) in world.everybody() {
            let place = format!("{} {}", address.ip(), address.port());
            for text in [id, place, address.to_string()] {
                let known = self.names.iter().any(|(known, _)| *known == text);
                if !known && !text.is_empty() {
                    self.names.push((text, name.clone()));
                }
            }
        }
    }

    /// What happened since it was told last. What several do in the same moment is one line.
    pub(super) fn tell(&mut self, world: &World) -> String {
        let mut log = world.log()[self.told..].to_owned();
        self.told += log.len();
        for (text, name) in &self.names {
            log = log.replace(text, name);
        }
        let mut lines: Vec<(&str, String, String)> = Vec::new();
        for line in log.lines() {
            let [time, who, what] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
                // What a Duke was told, and repeats, may have line breaks.
                continue;
            };
            let time = time.get(..time.len().saturating_sub(3)).unwrap_or(time);
            if who == "fault:" || REPEATED.iter().any(|word| what.starts_with(word)) {
                continue;
            }
            let what = plain(what);
            let now = lines.iter_mut().rev();
            let mut now = now.take_while(|(known, _, _)| *known == time);
            let said = what.starts_with("answers");
            if let Some((_, all, _)) = now.find(|(_, _, known)| !said && *known == what) {
                all.extend([" ", who]);
            } else {
                lines.push((time, who.to_owned(), what));
            }
        }
        let lines = lines.iter();
        let lines = lines.flat_map(|(time, who, what)| ["\n", time, " ", who, ": ", what]);
        lines.collect()
    }
}

/// An event without what everybody knows, or nobody wants to: the group's name, its present master, and places in the
/// true history.
fn plain(what: &str) -> String {
    let what = what.replace("mymaster ", "");
    if let Some((deed, place)) = what.split_once(" at ")
        && place.starts_with(|first: char| first.is_ascii_digit())
    {
        let remark = place.find(',').map_or("", |end| &place[end..]);
        return format!("{deed}{remark}");
    }
    let Some((what, _)) = what.split_once(" @ ") else {
        return what;
    };
    // Servers and Dukes are named twice: by name and by address.
    what.rsplit_once(' ').map_or(what, |(it, _)| it).to_owned()
}

/// An answer; of pairs only those that are wanted, if any are named.
pub(super) fn printed(frame: &Frame, wanted: &[&str]) -> String {
    let text = frame.as_text().or_else(|| frame.as_error());
    if let Some(text) = text {
        return String::from_utf8_lossy(text).into_owned();
    }
    let Some(items) = frame.as_array() else {
        let number = frame.as_integer();
        return number.map_or_else(|| "null".to_owned(), |number| number.to_string());
    };
    let mut all: Vec<String> = items.iter().map(|item| printed(item, wanted)).collect();
    let pairs = items.first().is_some_and(|item| item.as_text().is_some());
    if pairs && !wanted.is_empty() {
        let pairs = all.chunks(2).filter(|pair| wanted.contains(&&*pair[0]));
        all = pairs.map(|pair| pair.join("=")).collect();
    }
    format!("[{}]", all.join(" "))
}
