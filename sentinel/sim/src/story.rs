//! Stories of a group: scripts, with what came of them.
//!
//! Every file below `tests/stories` is a row of blocks: commands, a line `----`, and what happened. The world behind
//! them is the swarm's, its oracle included, but nothing happens by chance. `UPDATE=1 cargo test -p duke-sim --lib story`
//! rewrites what happened, to be read before it is committed. With `STORY=WORD` only those are played that have it in their names.
//!
//! ```text
//! group dukes=3 nodes=3     a group that has settled, with n1 as its master; fresh …: one that was only started
//! open dukes=3 nodes=3      the same of an open group, whose Dukes have found each other and the replicas
//! seed n1 | feed            the operator gives the group a beginning with n1; or only tells the Dukes of each other
//! run 2s | until WORDS      time passes; so long, or until something is told that has these words in it
//! serve 2s                  the same, while a client writes four times a second at the master, if its agent would let it
//! set durability bounded    the operator gives every Duke this setting
//! kill n1 | empty n1        a process dies; with its disk
//! start n1                  it is started again
//! freeze n1 | thaw n1       a process is not run
//! cut d1 n1 n2 | heal       nothing passes between the first and the others; all cuts end
//! reset d1 n1 n2            the connections between the first and the others end, with what was on its way
//! lag 30ms d1               packets to and from a host take so much longer
//! write n1 3                a client writes so often
//! loading n1 | loaded n1    a node that was just started reads a large data set, or has read it
//! rename n1                 a node names its history anew, as a master does that drops its backlog and begins another one
//! snapshot n1               a node keeps its data as a snapshot, which knows its history, and takes one now
//! trim n1                   a node's backlog is gone: whoever comes to follow it needs a whole copy
//! withhold n1 | give n1     a node gives nobody a whole copy
//! fill n1 | room n1         a node's disk is full: as master it refuses writes, and PING
//! reject n1 d1 | allow n1   a firewall refuses somebody's connections to a node that lives
//! lock n1 | unlock n1       a node does not let the Dukes in
//! recycle n1                a node is gone, and somebody else's server is at its address: a master, open to all
//! disobey n1 | forbid n1    a node refuses the next order to change its role; all to hold its clients' writes
//! priority 10 n1            a node's priority
//! point n1 n2 | promote n1  somebody has n1 follow n2, or nobody, and no Duke knows of it
//! slow 50ms d1              a Duke's disk takes so long
//! leap 2s d1                a Duke's clock is so much further at once
//! break d1 | mend d1        a Duke's disk writes nothing
//! operator d1 WORDS…        somebody asks a Duke; others: peer, agent, anyone. Of the answer only what is named behind |
//! order d1 [WORD]           somebody orders a failover at a Duke of an open group, and does not wait for the answer
//! show                      who is what
//! ```
//!
//! `leader` is the Duke that is replacing the master. In questions `@n1` stands for its address in two words, `#d1` for
//! a Duke's id, `#n1` for a server's run id, `&d1` for id and address, and `#roster` for the list of Dukes that d1 holds.

mod interrupted;
mod mishap;

use std::{collections::BTreeMap, fmt::Write as _, fs, panic::catch_unwind, path::Path};

use duke_resp::Frame;

use crate::{
    fault::Kind,
    mutant::Mutation,
    options::Group,
    queue::{MILLI, Micros, SECOND},
    world::World,
};

/// Where they are.
const STORIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stories");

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

struct Story {
    world: World,
    /// Up to where its log was told.
    told: usize,
    /// What is written in another way.
    names: Vec<(String, String)>,
}

impl Story {
    fn begin(words: &[&str], mutation: Option<Mutation>) -> Self {
        let [verb, dukes, nodes] = words else {
            panic!("a story begins with its group, not with {words:?}");
        };
        let count = |word: &str| word.split_once('=').unwrap().1.parse().unwrap();
        let (group, prelude): (Group, &[&str]) = match *verb {
            "fresh" => (Group::Closed, &[]),
            "group" => (Group::Closed, &["seed n1", "run 3s"]),
            // Replicas are found by the master's second INFO.
            "open" => (Group::Open, &["run 15s"]),
            _ => panic!("a story begins with its group, not with '{verb}'"),
        };
        let mut story = Self {
            world: World::scripted(group, count(dukes), count(nodes), mutation),
            told: 0,
            names: vec![("127.0.0.1:1".to_owned(), "nobody".to_owned())],
        };
        for line in prelude {
            story.obey(line);
            story.told = story.world.log().len();
        }
        story
    }

    fn obey(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let world = &mut self.world;
        let host = |world: &World, name: &str| {
            let host = world.host(name);
            host.unwrap_or_else(|| panic!("{line}: who is {name}?"))
        };
        match words.as_slice() {
            ["seed", node] => world.look_after(Some(host(world, node))),
            ["feed"] => world.look_after(None),
            ["run", time] => world.run(time_of(time)),
            ["serve", time] => world.serve(time_of(time), |_, _| ()),
            ["set", name, value] => world.set_everywhere(name, value),
            ["until", told @ ..] => world.run_until_told(&told.join(" "), world.now + 10 * SECOND),
            ["cut", one, others @ ..] => {
                for other in others {
                    let hosts = [host(world, one), host(world, other)];
                    world.spoil(Kind::Cut, hosts);
                }
            }
            ["reset", one, others @ ..] => {
                for other in others {
                    world.reset_between(host(world, one), host(world, other));
                }
            }
            ["lag", time, hosts @ ..] => {
                for name in hosts {
                    world.delay_packets(host(world, name), time_of(time));
                }
            }
            ["heal"] => world.restore("heal", 0),
            ["write", node, count] => world.write(host(world, node), count.parse().unwrap()),
            ["point", node, master] => {
                world.point(host(world, node), Some(host(world, master)));
            }
            ["reject", node, others @ ..] => {
                for other in others {
                    world.shut_out(host(world, other), host(world, node));
                }
            }
            ["allow", node] => world.open_up(host(world, node)),
            ["slow", time, dukes @ ..] => {
                for duke in dukes {
                    world.slow_down(host(world, duke), time_of(time));
                }
            }
            ["leap", time, dukes @ ..] => {
                for duke in dukes {
                    world.jump(host(world, duke), time_of(time) / MILLI);
                }
            }
            ["priority", priority, node] => {
                world.rank(host(world, node), priority.parse().unwrap());
            }
            ["order", duke, how @ ..] => world.order_unanswered(host(world, duke), how),
            ["show"] => world.show(),
            [who @ ("operator" | "peer" | "agent" | "anyone"), duke, ..] => {
                let question = line.splitn(3, ' ').nth(2).unwrap();
                let duke = host(world, duke);
                self.ask(who, duke, question);
            }
            [verb, hosts @ ..] => {
                for name in hosts {
                    let host = host(world, name);
                    befall(world, verb, host);
                }
            }
            [] => {}
        }
        self.learn_names();
    }

    fn ask(&mut self, who: &str, duke: usize, question: &str) {
        let (question, wanted) = question.split_once(" | ").unwrap_or((question, ""));
        let mut question = question.replace("#roster", &self.world.roster());
        for (name, text) in self.symbols() {
            question = question.replace(&name, &text);
        }
        let words: Vec<&str> = question.split_whitespace().collect();
        let answer = self.world.consult(who, duke, &words);
        let wanted: Vec<&str> = wanted.split_whitespace().collect();
        let answer = answer.map_or_else(str::to_owned, |reply| printed(&reply, &wanted));
        self.world.note(&format!("d{} answers {answer}", duke + 1));
    }

    /// What stands for something else in a question.
    fn symbols(&self) -> Vec<(String, String)> {
        let mut symbols = Vec::new();
        for (name, id, address) in self.world.everybody() {
            let (ip, port) = (address.ip(), address.port());
            symbols.push((format!("&{name}"), format!("{id}@{address}")));
            symbols.push((format!("#{name}"), id));
            symbols.push((format!("@{name}"), format!("{ip} {port}")));
        }
        symbols
    }

    /// Ids and addresses are told as names. Whoever lost its disk has another id.
    fn learn_names(&mut self) {
        for (name, id, address) in self.world.everybody() {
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
    fn tell(&mut self) -> String {
        let mut log = self.world.log()[self.told..].to_owned();
        self.told += log.len();
        for (text, name) in &self.names {
            log = log.replace(text, name);
        }
        let mut lines: Vec<(&str, String, String)> = Vec::new();
        for line in log.lines() {
            let [time, who, what] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
                panic!("the log has a line '{line}'");
            };
            let time = &time[..time.len() - 3];
            if who == "fault:" || REPEATED.iter().any(|word| what.starts_with(word)) {
                continue;
            }
            let what = plain(what);
            let now = lines.iter_mut().rev();
            let mut now = now.take_while(|(known, _, _)| *known == time);
            let said = what.starts_with("answers");
            if let Some((_, all, _)) = now.find(|(_, _, known)| !said && *known == what) {
                write!(all, " {who}").unwrap();
            } else {
                lines.push((time, who.to_owned(), what));
            }
        }
        let lines = lines.iter();
        let lines = lines.map(|(time, who, what)| format!("\n{time} {who}: {what}"));
        lines.collect()
    }
}

/// Something begins or ends for a host.
fn befall(world: &mut World, verb: &str, host: usize) {
    match verb {
        "kill" => world.kill(host, false),
        "empty" => world.kill(host, true),
        "freeze" if host < world.options.dukes => world.spoil(Kind::FreezeDuke, [host; 2]),
        "freeze" => world.spoil(Kind::FreezeNode, [host; 2]),
        "break" => world.spoil(Kind::FailDisk, [host; 2]),
        "withhold" => world.spoil(Kind::Withhold, [host; 2]),
        "lock" => world.spoil(Kind::Refuse, [host; 2]),
        "recycle" => world.spoil(Kind::Recycle, [host; 2]),
        "disobey" => world.spoil(Kind::Disobey, [host; 2]),
        "forbid" => world.forbid_pause(host),
        "loading" => world.load(host, false),
        "loaded" => world.load(host, true),
        "snapshot" => world.snapshot(host),
        "fill" | "room" => world.fill(host, verb == "fill"),
        "trim" => world.trim_backlog(host),
        "rename" => world.rename(host),
        "promote" => world.point(host, None),
        "start" | "thaw" | "mend" | "give" | "unlock" => world.restore(verb, host),
        _ => panic!("nobody understands '{verb}'"),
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
    let (what, _) = what.rsplit_once(' ').unwrap();
    what.to_owned()
}

/// An answer; of pairs only those that are wanted, if any are named.
fn printed(frame: &Frame, wanted: &[&str]) -> String {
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

fn time_of(word: &str) -> Micros {
    let millis = word
        .strip_suffix("ms")
        .map(|number| number.parse::<Micros>().unwrap() * MILLI);
    millis.unwrap_or_else(|| word.strip_suffix('s').unwrap().parse::<Micros>().unwrap() * SECOND)
}

/// Plays a script and tells it anew, with the first promise that is broken, if one is.
fn play(text: &str, mutation: Option<Mutation>) -> String {
    let mut story: Option<Story> = None;
    let mut blocks = Vec::new();
    let mut broken_before = false;
    for block in text.trim_end().split("\n\n") {
        let commands: Vec<&str> = block.lines().take_while(|line| *line != "----").collect();
        let mut told = commands.join("\n");
        for line in commands.into_iter().filter(|line| !line.starts_with('#')) {
            if let Some(story) = &mut story {
                story.obey(line);
            } else {
                let words: Vec<&str> = line.split_whitespace().collect();
                story = Some(Story::begin(&words, mutation));
            }
        }
        if let Some(story) = &mut story {
            told += "\n----";
            told += &story.tell();
            if let Some(broken) = story.world.oracle.broken().filter(|_| !broken_before) {
                told += "\nbroken: ";
                told += broken;
                broken_before = true;
            }
        }
        blocks.push(told);
    }
    blocks.join("\n\n") + "\n"
}

/// Every story by its name. Those of open groups are in a folder of their own.
fn stories() -> Vec<(String, String)> {
    let mut stories = Vec::new();
    for folder in ["", "open/"] {
        for file in fs::read_dir(Path::new(STORIES).join(folder)).unwrap() {
            let file = file.unwrap().path();
            if file.is_file() {
                let name = file.file_stem().unwrap().to_string_lossy();
                let text = fs::read_to_string(&file).unwrap();
                stories.push((format!("{folder}{name}"), text));
            }
        }
    }
    stories.sort();
    stories
}

#[test]
fn every_story_goes_as_it_is_told() {
    let mut wrong = String::new();
    let only = std::env::var_os("STORY").unwrap_or_default();
    let only = only.to_str().unwrap();
    let mut stories = stories();
    stories.retain(|(name, _)| name.contains(only));
    assert!(!stories.is_empty(), "no story has '{only}' in its name");
    for (name, told) in stories {
        let happened = play(&told, None);
        assert_eq!(happened, play(&told, None), "{name} twice");
        if told == happened {
            continue;
        }
        if std::env::var_os("UPDATE").is_some() {
            fs::write(format!("{STORIES}/{name}.txt"), &happened).unwrap();
            continue;
        }
        let lines = told.lines().zip(happened.lines());
        let first = lines
            .enumerate()
            .find(|(_, (told, happened))| told != happened);
        writeln!(wrong, "{name}: {first:?}").unwrap();
    }
    assert!(wrong.is_empty(), "{wrong}(UPDATE=1 rewrites what happened)");
}

#[test]
fn a_broken_rule_changes_the_story_it_is_about() {
    let stories: BTreeMap<String, String> = stories().into_iter().collect();
    let about = [
        ("AcknowledgeEarly", "durable_votes"),
        ("ForgetEpochs", "votes_survive_a_crash"),
        ("BelieveAbsurdEpochs", "absurd_epochs"),
        ("BelieveOneRefusal", "firewall"),
        ("CountStrangers", "members_replaced"),
        ("GoOnWithoutReason", "master_is_back"),
        ("HearOlderGenerations", "reseeded"),
        ("HearOlderMasters", "minority"),
        ("IgnoreLineage", "history_of_before"),
        ("IgnoreRefusals", "recycled_address"),
        ("IgnoreReplicas", "firewall"),
        ("IgnoreRosters", "absurd_epochs"),
        ("KeepRole", "handover_refused"),
        ("LeadBeforeOwnVote", "own_vote_late"),
        ("LeadWithoutMajority", "members_replaced"),
        ("LeaveFormerMasters", "frozen_master"),
        ("PromoteAtOnce", "handover_target_lags"),
        ("PromoteFirst", "handover"),
        ("PromoteHalfSynced", "unsynced_replica"),
        ("PromoteLeftBehind", "left_behind_by_a_replicas_word"),
        ("PromoteLowest", "offset_before_priority"),
        ("PromoteUnconfirmed", "confirmed_writes"),
        ("RecoverFromOne", "lost_memory"),
        ("RelyOnFailingDisk", "failing_disk"),
        ("StandAgainInEpoch", "split_vote"),
        ("StandLate", "killed_master"),
        ("SteerAside", "set_aside_beside_the_master"),
        ("SteerInMinority", "cut_off_duke"),
        ("TrustFewerWitnesses", "too_few_witnesses"),
        ("TrustUnseenProcesses", "confirmed_by_a_former_process"),
        ("VoteTwice", "votes_survive_a_crash"),
        ("VoteWithoutMemory", "lost_memory"),
    ];
    let mut unnoticed = String::new();
    let rules = Mutation::CLOSED.len() + Mutation::TOLD.len();
    assert_eq!(about.len(), rules, "each rule has a story");
    for (rule, name) in about {
        let mutation: Mutation = rule.parse().unwrap();
        let told = stories[name].clone();
        // Some rules are such that the engine's own assertions do not hold without them.
        let same = catch_unwind(move || play(&told, Some(mutation)) == told);
        if same.unwrap_or(false) {
            write!(unnoticed, "{rule} in {name}; ").unwrap();
        }
    }
    assert_eq!(unnoticed, "");
}

#[test]
fn the_oracle_notices_a_loss_beyond_the_bound() {
    let stories: BTreeMap<String, String> = stories().into_iter().collect();
    let careless = "PromoteLeftBehind".parse().ok();
    let told = play(&stories["left_behind_by_a_replicas_word"], careless);
    assert!(told.contains("which lacks 3000 ms of writes"), "{told}");
}
