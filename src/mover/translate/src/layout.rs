//! Describes the fields that follow each opcode and type in an RDB file, and how each is translated from Redis to Valkey.
//!
//! The translator and the key walker both follow these tables.

use self::Field::{
    Bytes, Database, Deadline, Dropped, EmptyModuleValues, ExpiringListpack, Group, Key, Length,
    List, Listpack, MinimumDeadline, ModuleId, ModuleType, ModuleValues, Nothing, QuicklistNode,
    Refused, RelativeDeadline, Score, Text,
};

pub(crate) const END_OF_FILE: u8 = 255;
pub(crate) const SELECT_DATABASE: u8 = 254;
pub(crate) const FUNCTION_LIBRARY: u8 = 245;
/// Valkey's hash with field deadlines.
const EXPIRING_HASH: u8 = 22;
/// The newest stream type that both Redis and Valkey have.
const STREAM: u8 = 21;

/// A part of an entry. It is copied unless stated otherwise.
#[derive(Clone, Copy)]
pub(crate) enum Field {
    Bytes(u64),
    Length,
    Text,
    /// A number in decimal, after one byte for its length.
    Score,
    /// A count, and that many repetitions.
    List(&'static [Self]),
    Group(&'static [Self]),
    Dropped(&'static [Self]),
    Database,
    /// Absent in the payload of `RESTORE`.
    Key,
    Listpack,
    /// A flag, and then a listpack or one large element.
    QuicklistNode,
    /// The earliest deadline of a hash's fields. Dropped.
    MinimumDeadline,
    /// A field's deadline as its distance from the earliest. Dropped.
    RelativeDeadline,
    /// Has no input, and writes the last [`RelativeDeadline`] as a time.
    Deadline,
    /// A listpack of fields, values and deadlines.
    ExpiringListpack,
    /// A module's ID, which lets an error name the module.
    ModuleId,
    ModuleValues,
    /// The values of a key with a module's type. Refused.
    ModuleType,
    /// A module's global data. Refused unless all values are zero, as when a module saves an empty count.
    EmptyModuleValues,
    /// A list that must be empty, and is dropped. Otherwise it is refused with this text, which follows the key in the message.
    Nothing(&'static [Self], &'static str),
    /// Ends the translation with this text, which follows the key in the message. The rest of the entry is not described.
    Refused(&'static str),
}

const ID: Field = Bytes(16);
const TWO_LENGTHS: Field = Group(&[Length, Length]);
const NODES: Field = List(&[Text, Listpack]);
/// The length and the last ID.
const COUNTERS_1: Field = Group(&[Length, TWO_LENGTHS]);
/// Also the first ID, the highest deleted one, and the number of entries ever added.
const COUNTERS_2: Field = Group(&[COUNTERS_1, TWO_LENGTHS, TWO_LENGTHS, Length]);
const PENDING: Field = List(&[ID, Bytes(8), Length]);
const CONSUMERS_1: Field = List(&[Text, Bytes(8), List(&[ID])]);
const CONSUMERS_3: Field = List(&[Text, Bytes(16), List(&[ID])]);
const GROUP_1: Field = Group(&[Text, TWO_LENGTHS, PENDING, CONSUMERS_1]);
const GROUP_2: Field = Group(&[Text, TWO_LENGTHS, Length, PENDING, CONSUMERS_1]);
const GROUP_3: Field = Group(&[Text, TWO_LENGTHS, Length, PENDING, CONSUMERS_3]);
const RELEASED: Field = Nothing(
    &[ID],
    "has pending entries that XNACK released, but in Valkey each needs a consumer",
);
const IDEMPOTENT_IDS: Field = Nothing(
    &[Text, TWO_LENGTHS],
    "has unexpired IDs of idempotent producers, which Valkey does not track",
);
/// The settings of idempotent producers, the producers, and their statistics.
const PRODUCERS: Field = Dropped(&[TWO_LENGTHS, List(&[Text, IDEMPOTENT_IDS]), TWO_LENGTHS]);

/// The code that Valkey gets in place of `code`, if any, and what follows it.
pub(crate) const fn layout(code: u8) -> (Option<u8>, &'static [Field]) {
    let translated = match code {
        24 | 25 => Some(EXPIRING_HASH),
        26 | 27 => Some(STREAM),
        244 | 247 => None,
        _ => Some(code),
    };
    (translated, fields(code))
}

const fn fields(code: u8) -> &'static [Field] {
    match code {
        0 | 9..=13 => &[Key, Text],
        1 | 2 | 14 => &[Key, List(&[Text])],
        3 => &[Key, List(&[Text, Score])],
        4 => &[Key, List(&[Text, Text])],
        5 => &[Key, List(&[Text, Bytes(8)])],
        7 => &[Key, ModuleId, ModuleType],
        15 => &[Key, NODES, COUNTERS_1, List(&[GROUP_1])],
        16 | 17 | 20 => &[Key, Listpack],
        18 => &[Key, List(&[QuicklistNode])],
        19 => &[Key, NODES, COUNTERS_2, List(&[GROUP_2])],
        STREAM => &[Key, NODES, COUNTERS_2, List(&[GROUP_3])],
        24 => &[
            Key,
            MinimumDeadline,
            List(&[RelativeDeadline, Text, Text, Deadline]),
        ],
        25 => &[Key, MinimumDeadline, ExpiringListpack],
        26 => &[Key, NODES, COUNTERS_2, List(&[GROUP_3]), PRODUCERS],
        27 => &[
            Key,
            NODES,
            COUNTERS_2,
            List(&[GROUP_3, RELEASED]),
            PRODUCERS,
        ],
        28 => &[Key, Refused("is an array, which Valkey does not have")],
        29..=32 => &[
            Key,
            Refused("is a compact hash, which Valkey does not have"),
        ],
        33 => &[
            Key,
            Refused("is a compressed bitmap, which Valkey does not have"),
        ],
        34 | 35 => &[
            Key,
            Refused("is a set with member TTLs, which Valkey does not have"),
        ],
        6 | 8 | 22 | 23 | 36..=127 => &[Key, Refused("has a type that the mover does not know")],
        // The key's type follows.
        241 => &[
            Bytes(1),
            Key,
            Refused("is protected from eviction with BLESS, which Valkey does not have"),
        ],
        // Templates precede all keys, so the error cannot name one.
        242 => &[Refused(
            "has templates of compact hashes, which Valkey does not have; rewrite such hashes with HSET",
        )],
        // The key's type follows its metadata.
        243 => &[
            List(&[Bytes(4), ModuleValues]),
            Bytes(1),
            Key,
            Refused("has metadata of a module"),
        ],
        // The size of a hash slot, which only speeds up loading.
        244 => &[Dropped(&[Length, TWO_LENGTHS])],
        FUNCTION_LIBRARY => &[Text],
        // The first two numbers specify when the module loads its data.
        247 => &[Dropped(&[ModuleId, TWO_LENGTHS, EmptyModuleValues])],
        248 => &[Length],
        249 => &[Bytes(1)],
        250 => &[Text, Text],
        251 => &[TWO_LENGTHS],
        252 => &[Bytes(8)],
        253 => &[Bytes(4)],
        SELECT_DATABASE => &[Database],
        END_OF_FILE => &[],
        _ => &[Refused("has an opcode that the mover does not know")],
    }
}

/// What follows `code` in a file of Redis, whether or not Valkey has an equivalent. `None` if unknown, or if the layout depends on
/// the data.
pub(crate) const fn redis_layout(code: u8) -> Option<&'static [Field]> {
    match code {
        // A compact hash as a listpack, which begins with the number of its template.
        30 => Some(&[Key, Text]),
        // A compressed bitmap, after the length of the plain one.
        33 => Some(&[Key, Length, Text]),
        34 => Some(&[Key, MinimumDeadline, Text]),
        35 => Some(&[Key, MinimumDeadline, List(&[RelativeDeadline, Text])]),
        241 => Some(&[]),
        243 => Some(&[List(&[Bytes(4), ModuleValues])]),
        _ => match layout(code).1 {
            [.., Refused(_)] => None,
            fields => Some(fields),
        },
    }
}

/// What follows `code` in a file of Valkey, which numbers its newer types and opcodes independently. `None` if unknown.
pub(crate) const fn valkey_layout(code: u8) -> Option<&'static [Field]> {
    match code {
        EXPIRING_HASH => Some(&[Key, List(&[Text, Text, Bytes(8)])]),
        // A running slot import: the job's name, and the first and last slot of each range.
        243 => Some(&[Text, List(&[TWO_LENGTHS])]),
        // A path hash: the fields and values of each path.
        23 => Some(&[Key, List(&[Text, List(&[Text, Text])])]),
        24..=242 => None,
        _ => redis_layout(code),
    }
}
