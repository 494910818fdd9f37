//! Runs seeded random writes and undos on real servers, and compares each undo with the model.
//!
//! `UNDO_SEEDS=0..100` selects other seeds. A failure prints its seed and its commands.

use std::{env, thread};

use jiff::Timestamp;
use pipeline_mover_api::Position;
use pipeline_mover_api::session::{Start, Undo};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};
use redis::{Connection, InfoDict, Value};

use super::model::{Key, Kind, Model, NAMES, Options, Snapshot, keys};
use super::{boundary, plan_in, request};
use crate::bed::{Bed, mover::Archiver, process::until};

const STEPS: usize = 20;
const WORKERS: usize = 4;

// Alternatives are separated by `|`. `$x` and `$y` are written keys and `$read` is only read. `$db` is the other database, and
// `$n` a new number. Commands joined by `;` run as a script, and must all take effect. A server may lack a command.
const CREATING: &str = "SET $x $n | RPUSH $x $n a b | LPUSH $x $n | SADD $x $n m | SADD $x $n | ZADD $x 1 $n 2 m | HSET $x f $n g 1 \
    | XADD $x * f $n | PFADD $x $n | SETBIT $x $n 1 | GEOADD $x 13 52 $n";
const CHANGING: &str = "DEL $x | UNLINK $x $y | MSET $x $n $y $n | INCR $x | GETDEL $x | LPOP $x | SREM $x m | ZPOPMIN $x | HDEL $x f \
    | XGROUP CREATE $x group 0 | COPY $read $x REPLACE | SUNIONSTORE $x $read | ZUNIONSTORE $x 1 $read | SORT $read ALPHA STORE $x \
    | BITOP NOT $x $read | SET $x $n; SET $y $n | SET $x $n; DEL $x | EXPIRE $x 90000 | EXPIREAT $x 9000000000 | PERSIST $x \
    | SETEX $x 80000 $n | GETEX $x EX 70000 | SET $x $n KEEPTTL | HEXPIRE $x 60000 FIELDS 1 f | HPERSIST $x FIELDS 1 f \
    | HSETEX $x EX 50000 FIELDS 1 f $n | HGETEX $x EX 40000 FIELDS 1 f | HGETDEL $x FIELDS 1 f | MSETEX 2 $x $n $y $n EX 30000 \
    | MSETNX $x $n $y $n | LMPOP 1 $x LEFT | ZRANGESTORE $x $read 0 -1 | PFMERGE $x $read | EXPIRE $x -1 \
    | DEL $x; XADD $x 0-1 f $n; XGROUP CREATE $x group 0; XCLAIM $x group reader 0 0-1 FORCE | FLUSHDB | FLUSHALL";
const MOVING: &str = "RENAME $x $y | RENAMENX $x $y | MOVE $x $db | LMOVE $x $y LEFT RIGHT | BLMOVE $x $y RIGHT LEFT 0.001 \
    | RPOPLPUSH $x $y | SMOVE $x $y m | SET $x $n; RENAME $x $y | SWAPDB 0 1";
/// These keys usually expire just after their step has ended. The result is the same if they expire within it.
const EXPIRING: &str = "SET $x $n PX 120 | PSETEX $x 120 $n; APPEND $x a | PEXPIRE $x 120 | GETEX $x PX 120 \
    | SET $x $n PX 120; RENAME $x $y | SET $x $n PX 120; SET $x a KEEPTTL | MSETEX 2 $x $n $y $n PX 120";
const EXPIRING_FIELD: &str = "DEL $x; HSET $x f $n; HPEXPIRE $x 120 FIELDS 1 f | DEL $x; HSETEX $x PX 120 FIELDS 1 f $n \
    | DEL $x; HSET $x f $n; HPEXPIRE $x 120 FIELDS 1 f; RENAME $x $y";

struct Run<'a> {
    bed: &'a Bed,
    archiver: &'a Archiver,
    connection: Connection,
    random: ChaCha8Rng,
    model: Model,
    /// The start and end of each finished step.
    steps: Vec<(Position, Timestamp)>,
    history: Vec<String>,
}

impl Drop for Run<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("{}", self.history.join("\n"));
        }
    }
}

impl Run<'_> {
    /// `None` if the server refuses the command, as for a key of another type.
    fn call(&mut self, database: u32, line: &str) -> Option<Value> {
        redis::cmd("SELECT")
            .arg(database)
            .exec(&mut self.connection)
            .unwrap();
        let mut command = redis::Cmd::new();
        if line.contains(';') {
            let calls = line.replace("; ", "');redis.call('").replace(' ', "','");
            command
                .arg("EVAL")
                .arg(format!("redis.call('{calls}')"))
                .arg(0);
        } else {
            command.arg(line.split(' ').collect::<Vec<_>>());
        }
        command.query(&mut self.connection).ok()
    }

    fn changes(&mut self) -> u64 {
        let info: InfoDict = redis::cmd("INFO")
            .arg("persistence")
            .query(&mut self.connection)
            .unwrap();
        info.get("rdb_changes_since_last_save").unwrap()
    }

    fn exists(&mut self, (database, name): Key) -> bool {
        self.call(database, &format!("EXISTS {name}")) == Some(Value::Int(1))
    }

    fn snapshot(&mut self) -> Snapshot {
        let reads = [
            "DEBUG DIGEST-VALUE $",
            "PEXPIRETIME $",
            "HPEXPIRETIME $ FIELDS 1 f",
            "XPENDING $ group",
        ];
        let mut snapshot = Snapshot::new();
        for key in keys() {
            if self.exists(key) {
                let replies = reads.map(|it| self.call(key.0, &it.replace('$', key.1)));
                snapshot.insert(key, format!("{replies:?}"));
            }
        }
        snapshot
    }

    /// Tries one of the alternatives on random keys until it takes effect. Returns the keys that it names.
    fn write(&mut self, alternatives: &str) -> Vec<Key> {
        let alternatives: Vec<_> = alternatives.split('|').map(str::trim).collect();
        let template = *alternatives.choose(&mut self.random).unwrap();
        for _ in 0..20 {
            let database = self.random.random_range(0..2_u32);
            let [x, y] = [(); 2].map(|()| *NAMES.choose(&mut self.random).unwrap());
            let would_block = template.starts_with("BLMOVE") && !self.exists((database, x));
            if x == y || would_block {
                continue;
            }
            let line = template
                .replace("$x", x)
                .replace("$y", y)
                .replace("$read", y);
            let line = line
                .replace("$db", &(1 - database).to_string())
                .replace("$n", &self.history.len().to_string());
            let before = self.changes();
            self.call(database, &line);
            if self.changes() == before && !template.starts_with("FLUSH") {
                continue;
            }
            self.history.push(format!("  database {database}: {line}"));
            let places = [
                ("$x", (database, x)),
                ("$y", (database, y)),
                ("$db", (1 - database, x)),
            ];
            let named = places.into_iter().filter(|(it, _)| template.contains(it));
            let named: Vec<_> = named.map(|(_, key)| key).collect();
            self.record(template, database, &named);
            return named;
        }
        Vec::new()
    }

    fn record(&mut self, template: &str, database: u32, named: &[Key]) {
        if template.starts_with("FLUSH") {
            for key in keys().filter(|it| template == "FLUSHALL" || it.0 == database) {
                self.model.write(Kind::Flush, vec![key]);
            }
        } else if template.starts_with("SWAPDB") {
            for name in NAMES {
                self.model.write(Kind::Swap, vec![(0, name), (1, name)]);
            }
        } else if ["RENAME", "MOVE", "RPOPLPUSH"]
            .iter()
            .any(|it| template.contains(it))
        {
            self.model.write(Kind::Command, named.to_vec());
        } else {
            for key in named {
                self.model.write(Kind::Command, vec![*key]);
            }
        }
    }

    fn undo(&mut self) {
        let (random, count) = (&mut self.random, self.steps.len());
        let from = random.random_range(count.saturating_sub(7).max(1)..count);
        let options = Options {
            from,
            to: random.random_range(from..count),
            prefix: ["", "", "", "a", "b"].choose(random).unwrap(),
            database: random.random_bool(0.2).then(|| random.random_range(0..2)),
            overwrite: random.random_bool(0.25),
        };
        self.history.push(format!("  undo {options:?}"));
        let to = self.steps[options.to].1;
        let undo = Undo {
            from: Start::Position(self.steps[from].0.clone()),
            patterns: vec![format!("{}*", options.prefix)],
            overwrite: options.overwrite,
            ..request(self.bed, to, to)
        };
        let (session, listed, plan) = plan_in(&undo, options.database.as_slice());
        let listed: Vec<_> = listed
            .iter()
            .map(|it| format!("{:?} {}/{}", it.action, it.database, it.key))
            .collect();
        self.history.push(format!("    {}", listed.join(", ")));
        let done = session.apply();
        let (expected, actual) = (self.model.undo(&options), self.snapshot());
        for key in keys() {
            assert_eq!(actual.get(&key), expected.get(&key), "{key:?}");
        }
        assert_eq!(
            (done.restore, done.delete, done.keep),
            (plan.counts.restore, plan.counts.delete, 0)
        );
    }

    fn step(&mut self, number: usize) {
        self.history.push(format!("step {number}"));
        let (start, snapshot) = (self.bed.master.position().unwrap(), self.snapshot());
        let missing = 12_usize.saturating_sub(snapshot.len());
        self.model.snapshots.push(snapshot);
        let mut expiring = Vec::new();
        if number > 2 && self.random.random_bool(0.5) {
            self.undo();
        } else {
            for _ in 0..missing {
                self.write(CREATING);
            }
            for _ in 0..self.random.random_range(1..5) {
                let kinds = [CREATING, CHANGING, CHANGING, MOVING, MOVING];
                let kind = kinds.choose(&mut self.random).unwrap();
                self.write(kind);
            }
            match self.random.random_range(0..10) {
                0 if self.bed.master.has_field_expiry() => expiring = self.write(EXPIRING_FIELD),
                0..3 => expiring = self.write(EXPIRING),
                _ => {}
            }
        }
        self.steps.push((start, boundary(self.bed, self.archiver)));
        until("the keys have expired", || {
            !expiring.iter().any(|it| self.exists(*it))
        });
    }
}

fn check(seed: u64) {
    let bed = Bed::new("");
    bed.master.run("FLUSHALL");
    let archiver = bed.start_archiver(10);
    bed.back_up_for(&archiver);
    let mut run = Run {
        bed: &bed,
        archiver: &archiver,
        connection: bed.master.connect().unwrap(),
        random: ChaCha8Rng::seed_from_u64(seed),
        model: Model::default(),
        steps: Vec::new(),
        history: vec![format!("UNDO_SEEDS={seed}..{}", seed + 1)],
    };
    for number in 0..STEPS {
        run.step(number);
    }
}

#[test]
fn random_undos_agree_with_the_model() {
    let range = env::var("UNDO_SEEDS").unwrap_or_else(|_| format!("0..{WORKERS}"));
    let bounds = range.split_once("..");
    let seeds = bounds.and_then(|(first, end)| Some(first.parse::<u64>().ok()?..end.parse().ok()?));
    let seeds = seeds
        .filter(|it| !it.is_empty())
        .expect("UNDO_SEEDS must be a range, such as 0..100");
    thread::scope(|scope| {
        for worker in 0..WORKERS {
            let own = seeds.clone().skip(worker).step_by(WORKERS);
            scope.spawn(move || own.for_each(check));
        }
    });
}
