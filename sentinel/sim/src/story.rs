//! Stories of a group: scripts, with what came of them.
//!
//! Every file below `tests/stories` is a row of blocks: commands, a line `----`, and what happened. The world behind
//! them is the swarm's, its oracle included, but nothing happens by chance. `UPDATE=1 cargo simulator-tests --lib story`
//! rewrites what happened, to be read before it is committed. With `STORY=WORD` only those are played that have it in their names.
//!
//! ```text
//! group dukes=3 nodes=3     a group that has settled, with n1 as its master; fresh …: one that was only started
//! open dukes=3 nodes=3      the same of an open group, whose Dukes have found each other and the replicas
//! redis dukes=3 nodes=3     the same of one shard of a Redis cluster; valkey …: of a Valkey cluster
//! seed n1 | feed            the operator gives the group a beginning with n1; or only tells the Dukes of each other
//! run 2s | until WORDS      time passes; so long, or until something is told that has these words in it
//! serve 2s                  the same, while a client writes four times a second at the master, if its agent would let it
//! set durability bounded    the operator gives every Duke this setting
//! kill n1 | empty n1        a process dies; with its disk
//! start n1                  it is started again
//! freeze n1 | thaw n1       a process is not run
//! cut d1 n1 n2 | heal       nothing passes between the first and the others; all cuts end
//! power-off n1              the machine of n1 and d1 loses power; suspend n1: it is frozen; isolate n1: it is partitioned
//! pace 30ms n1              its agent pauses writes for so long, for a delay or a fence; a replica lags meanwhile
//! starve 5s n1              that machine gets a twentieth of a CPU for so long
//! reset d1 n1 n2            the connections between the first and the others end, with what was on its way
//! lag 30ms d1               packets to and from a host take so much longer
//! write n1 3                a client writes so often
//! loading n1 | loaded n1    a node that was just started reads a large data set, or has read it
//! rename n1                 a node names its history anew, as a master does that drops its backlog and begins another one
//! snapshot n1               a node keeps its data as a snapshot, which knows its history, and takes one now
//! trim n1                   a node's backlog is gone: whoever comes to follow it needs a whole copy
//! withhold n1 | give n1     a node gives nobody a whole copy
//! fill n1 | room n1         a node's disk is full: it refuses PING, and as master writes
//! deny-ping n1              a node refuses the Dukes' PING
//! bgsave 500ms n1           the Dukes may request a snapshot of a node, which takes so long
//! maxmemory 128 n1          a node is filled to a `maxmemory` of so many MiB
//! reject n1 d1 | allow n1   a firewall refuses somebody's connections to a node that lives
//! lock n1 | unlock n1       a node does not let the Dukes in
//! saturate n1 | relieve n1  a node is at `maxclients`; saturate-tls: it closes new connections without an error
//! recycle n1                a node is gone, and somebody else's server is at its address: a master, open to all
//! disobey n1 | forbid n1    a node refuses the next order to change its role; all to hold its clients' writes
//! priority 10 n1            a node's priority
//! point n1 n2 | promote n1  somebody has n1 follow n2, or nobody, and no Duke knows of it
//! slow 50ms d1              a Duke's disk takes so long
//! busy 500ms d1             the same, but only for writes that are synced
//! unplug d1                 a Duke's machine loses power
//! leap 2s d1                a Duke's clock is so much further at once
//! break d1 | mend d1        a Duke's disk writes nothing
//! operator d1 WORDS…        somebody asks a Duke; others: peer, agent, anyone. Of the answer only what is named behind |
//! order d1 [WORD]           somebody orders a failover at a Duke of an open group, and does not wait for the answer
//! client 1 d1 WORDS…        a client that stays connected says this, and does not wait for the answer; leave 1 d1: it goes
//! distort n1 OLD NEW…       from now on a host says these words, joined, to Dukes in the place of the first one
//! babble n1 BYTES           a host says this on all of the Dukes' connections, whatever they asked
//! probe                     every Duke's directory has to name the master that its engine names
//! name HOSTNAME n1          a name leads to this host from now on
//! open-step | close-step    the operator tells a shard's Dukes of a resharding step, or of its outcome
//! migrate                   the slots of the open step move out of the shard, or back into it
//! bootstrap                 the operator bootstraps the server that a shard's Dukes wait for
//! deafen n1 | hear n1       a node drops all packets of the cluster bus
//! stop-agent n1             a node's agent does nothing until the node restarts
//! show                      who is what
//! ```
//!
//! `leader` is the Duke that is replacing the master. In questions `@n1` stands for its address in two words, `#d1` for
//! a Duke's id, `#n1` for a server's run id, `&d1` for id and address, and `#roster` for the list of Dukes that d1 holds.
//! `\s`, `\r` and `\n` are a space and the ends of lines. `\0` is nothing, and so an empty word.

#[cfg(test)]
mod interrupted;
#[cfg(test)]
mod mishap;
#[cfg(test)]
mod synchronous;
#[cfg(test)]
mod tests;
mod transcript;

use std::{fs, io, path::Path, str::FromStr};

use anyhow::{Context as _, Result, bail, ensure};

use self::transcript::{Transcript, printed};
use crate::{
    cluster::Flavor,
    fault::Kind,
    mutant::Mutation,
    network::Host,
    options::Group,
    queue::{MILLI, Micros, SECOND},
    server::Rejection,
    world::World,
};

/// Where the stories are.
const STORIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stories");
/// What ends the commands of a block.
const RULE: &str = "----";
/// The most Dukes, and the most nodes, of a group.
const HOSTS_MAX: usize = 9;
/// How long `until` waits.
const PATIENCE: Micros = 10 * SECOND;

/// A group to which one line of a script after the other happens.
#[derive(Debug)]
pub struct Story {
    world: World,
    transcript: Transcript,
    /// No line may name a time that ends later.
    horizon: Micros,
}

impl Story {
    /// Begins with the group that the first line of a script describes.
    ///
    /// # Errors
    ///
    /// When the line describes none.
    pub fn begin(line: &str, mutation: Option<Mutation>) -> Result<Self> {
        let [verb, dukes, nodes] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            bail!("a story begins with its group, not with '{line}'");
        };
        let count = |word: &str, name| {
            let count = word.strip_prefix(name).and_then(|it| it.parse().ok());
            let count = count.filter(|count| (1..=HOSTS_MAX).contains(count));
            count.with_context(|| format!("'{word}' is not {name}1 to {name}{HOSTS_MAX}"))
        };
        let (group, prelude): (Group, &[&str]) = match verb {
            "fresh" => (Group::Managed, &[]),
            "group" | "redis" | "valkey" => (Group::Managed, &["seed n1", "run 3s"]),
            // Replicas are found by the master's second INFO.
            "open" => (Group::Standalone, &["run 15s"]),
            _ => bail!("a story begins with its group, not with '{verb}'"),
        };
        let shard = match verb {
            "redis" => Some(Flavor::Redis),
            "valkey" => Some(Flavor::Valkey),
            _ => None,
        };
        let (dukes, nodes) = (count(dukes, "dukes=")?, count(nodes, "nodes=")?);
        let mut story = Self {
            world: World::scripted((group, shard), dukes, nodes, mutation),
            transcript: Transcript::default(),
            horizon: 3600 * SECOND,
        };
        for line in prelude {
            story.obey(line)?;
            story.transcript.skip(&story.world);
        }
        Ok(story)
    }

    /// Lines are refused that would take the story beyond so much from now.
    pub fn limit(&mut self, time: Micros) {
        self.horizon = self.world.now + time;
    }

    /// The first promise that was broken, if one was.
    #[must_use]
    pub fn broken(&self) -> Option<&str> {
        self.world.oracle.broken()
    }

    /// What happened since that was told last, each line behind a line break.
    pub fn tell(&mut self) -> String {
        self.transcript.tell(&self.world)
    }

    /// Does what a line says.
    ///
    /// # Errors
    ///
    /// When it means nothing in this group at this time. The story can go on with the next one.
    ///
    /// # Panics
    ///
    /// When a Duke does, or does what none may whatever it is told: it writes a file that it cannot read, is never done
    /// with what is due, or its directory and its engine name different masters.
    pub fn obey(&mut self, line: &str) -> Result<()> {
        ensure!(self.world.now <= self.horizon, "the story is too long");
        let words: Vec<&str> = line.split_whitespace().collect();
        let outcome = match words.as_slice() {
            [] => Ok(()),
            [
                who @ ("operator" | "peer" | "agent" | "anyone"),
                duke,
                words @ ..,
            ] => self.ask(who, duke, words),
            [verb, words @ ..] => self.command(verb, words),
        };
        self.transcript.learn_names(&self.world);
        outcome.with_context(|| format!("in '{line}'"))
    }

    fn command(&mut self, verb: &str, words: &[&str]) -> Result<()> {
        match (verb, words) {
            ("seed", [node]) => self.world.look_after(Some(self.node(node)?)),
            ("feed", []) => self.world.look_after(None),
            ("run", [time]) => self.world.run(self.time(time)?),
            ("serve", [time]) => self.world.serve(self.time(time)?, |_, _| ()),
            ("until", told) => {
                let end = self.horizon.min(self.world.now + PATIENCE);
                self.world.run_until_told(&told.join(" "), end);
            }
            ("set", [name, value]) => ensure!(self.world.set_everywhere(name, value), "refused"),
            ("heal", []) => ensure!(self.world.restore("heal", 0), "nothing is cut"),
            ("write", [node, count]) => self.world.write(self.node(node)?, number(count)?),
            ("priority", [priority, node]) => self.world.rank(self.node(node)?, number(priority)?),
            ("point", [node, to]) => self.world.point(self.node(node)?, Some(self.node(to)?)),
            ("order", [duke, how @ ..]) => self.world.order_unanswered(self.duke(duke)?, how),
            ("client", [client, duke, words @ ..]) => {
                let (duke, words) = (self.duke(duke)?, self.spell(words));
                self.world.client_says(duke, number(client)?, &words);
            }
            ("leave", [client, duke]) => {
                self.world.client_leaves(self.duke(duke)?, number(client)?);
            }
            ("distort", [host, old, new @ ..]) => {
                let (old, new) = (self.spell(&[old]).concat(), self.spell(new).concat());
                self.world.distort(self.host(host)?, old, new);
            }
            ("babble", [host, bytes]) => self.world.babble(self.host(host)?, &unescaped(bytes)),
            ("name", [name, host]) => self.world.register(name, self.host(host)?),
            ("probe", []) => self.world.probe_directories(),
            ("show", []) => self.world.show(),
            ("open-step" | "close-step", []) => {
                self.world.record_step(verb == "open-step");
                self.world.tend_shard();
            }
            ("migrate", []) => ensure!(self.world.migrate(), "the slots cannot move"),
            ("bootstrap", []) => self.world.tend_shard(),
            (
                "cut" | "reset" | "reject" | "lag" | "slow" | "leap" | "bgsave" | "maxmemory"
                | "pace" | "starve" | "busy",
                [first, others @ ..],
            ) => {
                for other in others {
                    self.relate(verb, first, other)?;
                }
            }
            (_, []) => bail!("nobody understands that"),
            (_, hosts) => hosts.iter().try_for_each(|name| self.befall(verb, name))?,
        }
        Ok(())
    }

    /// What a verb says of its first word and of one of the hosts behind that.
    fn relate(&mut self, verb: &str, first: &str, name: &str) -> Result<()> {
        if verb == "cut" {
            let ends = [self.end_of_cut(first)?, self.end_of_cut(name)?];
            self.world.spoil(Kind::Cut, ends);
            return Ok(());
        }
        let host = self.host(name)?;
        match verb {
            "reset" => self.world.reset_between(self.host(first)?, host),
            "reject" => self.world.shut_out(host, self.node(first)?),
            "lag" => self.world.delay_packets(host, time_of(first)?),
            "bgsave" => self.world.allow_save(self.node(name)?, time_of(first)?),
            "maxmemory" => self.world.set_maxmemory(self.node(name)?, number(first)?),
            "pace" => self.world.pace(self.node(name)?, time_of(first)?),
            "starve" => self.world.starve(self.node(name)?, time_of(first)?),
            "slow" => self.world.slow_down(self.duke(name)?, time_of(first)?),
            "busy" => self.world.delay_syncs(self.duke(name)?, time_of(first)?),
            _ => self.world.jump(self.duke(name)?, time_of(first)? / MILLI),
        }
        Ok(())
    }

    /// Something begins or ends for a host.
    fn befall(&mut self, verb: &str, name: &str) -> Result<()> {
        let (host, duke, node) = (self.host(name)?, self.duke(name), self.node(name));
        let world = &mut self.world;
        match verb {
            "kill" => world.kill(host, false),
            "empty" => world.kill(host, true),
            "freeze" if duke.is_ok() => world.spoil(Kind::FreezeDuke, [host; 2]),
            "freeze" => world.spoil(Kind::FreezeNode, [host; 2]),
            "power-off" => world.spoil(Kind::LoseMachine, [node?; 2]),
            "unplug" => world.spoil(Kind::PowerLoss, [duke?; 2]),
            "suspend" => world.spoil(Kind::FreezeMachine, [node?; 2]),
            "isolate" => world.spoil(Kind::IsolateMachine, [node?; 2]),
            "break" => world.spoil(Kind::FailDisk, [duke?; 2]),
            "withhold" => world.spoil(Kind::Withhold, [node?; 2]),
            "lock" => world.spoil(Kind::Refuse, [node?; 2]),
            "recycle" => world.spoil(Kind::Recycle, [node?; 2]),
            "disobey" => world.spoil(Kind::Disobey, [node?; 2]),
            "allow" => world.open_up(node?),
            "forbid" => world.forbid_pause(node?),
            "loading" | "loaded" => world.load(node?, verb == "loaded"),
            "snapshot" => world.snapshot(node?),
            "fill" | "room" => world.fill(node?, verb == "fill"),
            "deny-ping" => world.deny_ping(node?),
            "saturate" => world.saturate(node?, Some(Rejection::Error)),
            "saturate-tls" => world.saturate(node?, Some(Rejection::Close)),
            "relieve" => world.saturate(node?, None),
            "deafen" | "hear" => world.deafen(node?, verb == "deafen"),
            "stop-agent" => world.stop_agent(node?),
            "trim" => world.trim_backlog(node?),
            "rename" => world.rename(node?),
            "promote" => world.point(node?, None),
            "start" | "thaw" | "mend" | "give" | "unlock" => {
                ensure!(world.restore(verb, host), "there is nothing to end");
            }
            _ => bail!("nobody understands that"),
        }
        Ok(())
    }

    /// Somebody asks a Duke, and the answer is told.
    fn ask(&mut self, who: &str, duke: &str, words: &[&str]) -> Result<()> {
        let duke = self.duke(duke)?;
        let mut parts = words.splitn(2, |word| *word == "|");
        let question = self.spell(parts.next().unwrap_or_default());
        let question: Vec<&str> = question.iter().map(String::as_str).collect();
        let answer = self.world.consult(who, duke, &question);
        let wanted = parts.next().unwrap_or_default();
        let answer = answer.map_or_else(str::to_owned, |reply| printed(&reply, wanted));
        self.world.note(&format!("d{} answers {answer}", duke + 1));
        Ok(())
    }

    /// The words that these stand for.
    fn spell(&self, words: &[&str]) -> Vec<String> {
        let mut text = words.join(" ").replace("#roster", &self.world.roster());
        for (name, id, address) in self.world.everybody() {
            let (ip, port) = (address.ip(), address.port());
            text = text
                .replace(&format!("&{name}"), &format!("{id}@{address}"))
                .replace(&format!("#{name}"), &id)
                .replace(&format!("@{name}"), &format!("{ip} {port}"));
        }
        text.split_whitespace().map(unescaped).collect()
    }

    fn host(&self, name: &str) -> Result<Host> {
        let host = self.world.host(name);
        host.with_context(|| format!("who is {name}?"))
    }

    /// A host, or `shard2`: the master of the other shard, with the operator.
    fn end_of_cut(&self, name: &str) -> Result<Host> {
        match name {
            "shard2" => Ok(self.world.operator_host()),
            _ => self.host(name),
        }
    }

    fn duke(&self, name: &str) -> Result<Host> {
        let host = self.host(name)?;
        ensure!(host < self.world.options.dukes, "{name} is no Duke");
        Ok(host)
    }

    fn node(&self, name: &str) -> Result<Host> {
        let host = self.host(name)?;
        ensure!(host >= self.world.options.dukes, "{name} is no data node");
        Ok(host)
    }

    /// A time that is to pass.
    fn time(&self, word: &str) -> Result<Micros> {
        let time = time_of(word)?;
        ensure!(
            self.world.now + time <= self.horizon,
            "the story is too long"
        );
        Ok(time)
    }
}

/// Every committed story outside Cluster mode, by its name, with what happened in it. Those of open groups are in a folder of their own.
///
/// # Errors
///
/// When the source tree cannot be read.
pub fn stories() -> io::Result<Vec<(String, String)>> {
    stories_in(&["", "open/"])
}

fn stories_in(folders: &[&str]) -> io::Result<Vec<(String, String)>> {
    let mut stories = Vec::new();
    for folder in folders {
        for file in fs::read_dir(Path::new(STORIES).join(folder))? {
            let file = file?.path();
            if let Some(name) = file.file_stem().filter(|_| file.is_file()) {
                let name = format!("{folder}{}", name.display());
                stories.push((name, fs::read_to_string(&file)?));
            }
        }
    }
    stories.sort();
    Ok(stories)
}

/// The lines of a story that are to be obeyed: neither its comments nor what happened.
pub fn script(story: &str) -> impl Iterator<Item = &str> {
    let blocks = story.split("\n\n");
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != RULE));
    lines.filter(|line| !line.starts_with('#'))
}

fn number<T: FromStr>(word: &str) -> Result<T> {
    let number = word.parse().ok();
    number.with_context(|| format!("'{word}' is no number that fits there"))
}

/// Reads `30ms` or `2s`.
fn time_of(word: &str) -> Result<Micros> {
    let (count, unit) = match word.strip_suffix("ms") {
        Some(count) => (Some(count), MILLI),
        None => (word.strip_suffix('s'), SECOND),
    };
    let count = count.with_context(|| format!("'{word}' is no time, as 30ms and 2s are"))?;
    Ok(Micros::from(number::<u16>(count)?) * unit)
}

fn unescaped(word: &str) -> String {
    word.replace("\\0", "")
        .replace("\\s", " ")
        .replace("\\r", "\r")
        .replace("\\n", "\n")
}
