//! Estimates what `MEMORY USAGE` reports for a key, from its strings in an RDB file. No I/O.
//!
//! The constants are the sizes of the servers' structures on 64-bit systems with jemalloc. The process tests compare the
//! result with real servers. For streams, the result is the memory actually in use, because before Redis 8.2 `MEMORY USAGE`
//! overstates it several times.

use pipeline_mover_translate::walk::Key;

const OBJECT: u64 = 16;
const TABLE_ENTRY: u64 = 24;
/// A hash table without its buckets.
const TABLE: u64 = 64;
/// A sorted set's structure and the head of its skip list.
const SKIP_LIST: u64 = 660;
/// The fixed size of a sorted set with a B+ tree, whose first leaf is mostly empty.
const REDIS_TREE: u64 = 350;
const VALKEY_TREE: u64 = 2600;
/// A list, and each of its nodes.
const LIST_NODE: u64 = 40;
/// What a stream reserves for the node to which it appends.
const STREAM_NODE: u64 = 4096;
/// The binary data that a file has for each pending entry of a stream.
const PENDING_STORED: u64 = 40;

/// The server releases that differ in their memory layout.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Server {
    /// Before Redis 7.2, even a short list has nodes.
    Redis7_0,
    /// Redis up to 8.0, and Valkey up to 8.0.
    #[default]
    Redis7_2,
    /// Embeds the key in its object, and reports listpacks without the allocator's rounding.
    Redis8_2,
    /// Also packs the members of a large sorted set into the leaves of a B+ tree.
    Redis8_12,
    /// Embeds the key in its object, and has tables without entries.
    Valkey8_1,
    /// Also embeds longer strings.
    Valkey9_1,
    /// Also has a B+ tree for a large sorted set.
    Valkey9_2,
}

impl Server {
    /// The server that a property of the file names.
    pub(super) fn of(property: &[u8], value: &[u8]) -> Option<Self> {
        let mut numbers = str::from_utf8(value)
            .ok()?
            .split('.')
            .map(str::parse::<u32>);
        let version = (numbers.next()?.ok()?, numbers.next()?.ok()?);
        match property {
            b"valkey-ver" if version >= (9, 2) => Some(Self::Valkey9_2),
            b"valkey-ver" if version >= (9, 1) => Some(Self::Valkey9_1),
            b"valkey-ver" if version >= (8, 1) => Some(Self::Valkey8_1),
            b"redis-ver" if version >= (8, 12) => Some(Self::Redis8_12),
            b"redis-ver" if version >= (8, 2) => Some(Self::Redis8_2),
            b"redis-ver" if version < (7, 2) => Some(Self::Redis7_0),
            _ => None,
        }
    }

    const fn is_valkey(self) -> bool {
        matches!(self, Self::Valkey8_1 | Self::Valkey9_1 | Self::Valkey9_2)
    }

    const fn is_redis_8(self) -> bool {
        matches!(self, Self::Redis8_2 | Self::Redis8_12)
    }

    const fn embeds_keys(self) -> bool {
        !matches!(self, Self::Redis7_0 | Self::Redis7_2)
    }

    fn listpack(self, length: u64) -> u64 {
        if self.is_redis_8() {
            length
        } else {
            allocated(length)
        }
    }

    /// The size of a hash table with `count` elements, excluding the elements themselves.
    const fn table(self, count: u64) -> u64 {
        if self.is_valkey() {
            return 2 * TABLE + count * 14;
        }
        TABLE + count * TABLE_ENTRY + 8 * count.next_power_of_two()
    }
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
enum Encoding {
    String,
    /// One listpack or array of integers.
    Packed,
    List,
    Set,
    SortedSet,
    Hash,
    Stream,
    /// An unknown layout, which is estimated by its stored size.
    #[default]
    Opaque,
}

/// The value of one key, while it is read.
#[derive(Debug, Default)]
pub(super) struct Value {
    server: Server,
    /// An index into `usage::TYPES`.
    pub(super) kind: usize,
    encoding: Encoding,
    /// The number of strings so far, and the memory of their elements.
    strings: u64,
    bytes: u64,
    /// The length of the last string, or of a stream's last listpack.
    last: u64,
    is_integer: bool,
    binary: u64,
}

impl Value {
    /// `code` is the RDB type.
    pub(super) fn new(server: Server, code: u8) -> Self {
        let (kind, encoding) = match code {
            0 => (0, Encoding::String),
            1 | 10 | 14 | 18 => (1, Encoding::List),
            2 | 35 => (2, Encoding::Set),
            11 | 20 | 34 => (2, Encoding::Packed),
            3 | 5 => (3, Encoding::SortedSet),
            12 | 17 => (3, Encoding::Packed),
            4 | 22 | 24 => (4, Encoding::Hash),
            9 | 13 | 16 | 25 | 30 => (4, Encoding::Packed),
            32 => (4, Encoding::Opaque),
            15 | 19 | 21 | 26 | 27 => (5, Encoding::Stream),
            7 => (6, Encoding::Opaque),
            _ => (7, Encoding::Opaque),
        };
        Self {
            server,
            kind,
            encoding,
            ..Self::default()
        }
    }

    pub(super) fn add_text(&mut self, length: u64, is_integer: bool) {
        let server = self.server;
        self.strings += 1;
        let is_second = self.strings.is_multiple_of(2);
        self.bytes += match self.encoding {
            Encoding::Packed | Encoding::List => server.listpack(length),
            Encoding::Set if server.is_redis_8() && length < 32 => string(length),
            Encoding::Set => allocated(string(length)),
            // The leaves have some spare room.
            Encoding::SortedSet if server == Server::Redis8_12 => length + length / 14 + 14,
            Encoding::SortedSet if server == Server::Valkey9_2 => {
                allocated(8 + string(length)) + 24
            }
            // A node has 1.33 levels on average.
            Encoding::SortedSet if server.is_valkey() => allocated(32 + string(length)) + 5,
            Encoding::SortedSet if server.embeds_keys() => allocated(40 + string(length)) + 5,
            Encoding::SortedSet => allocated(string(length)) + 46,
            Encoding::Hash if is_second => hash_entry(server, self.last, length),
            Encoding::Stream if is_second => server.listpack(length) + 50,
            Encoding::String | Encoding::Hash | Encoding::Stream => 0,
            Encoding::Opaque => length,
        };
        // The names of a stream's groups and consumers follow its nodes.
        if self.encoding != Encoding::Stream || (is_second && length >= 32) {
            self.last = length;
        }
        self.is_integer = is_integer;
    }

    pub(super) const fn add_binary(&mut self, count: u64) {
        self.binary += count;
    }

    /// The size of the key with this value.
    pub(super) fn size(&self, key: &Key) -> u64 {
        let server = self.server;
        let object = OBJECT + 8 * u64::from(key.expires) + 1 + string(key.length);
        let head = if server.embeds_keys() {
            allocated(object)
        } else {
            OBJECT + TABLE_ENTRY + allocated(string(key.length))
        };
        let rest = match self.encoding {
            Encoding::String => return self.string_size(head, object),
            Encoding::List if self.strings > 1 || server == Server::Redis7_0 => {
                LIST_NODE * (self.strings + 1)
            }
            Encoding::Packed | Encoding::List => 0,
            Encoding::Set => server.table(self.strings),
            Encoding::SortedSet if server == Server::Redis8_12 => REDIS_TREE,
            Encoding::SortedSet if server == Server::Valkey9_2 => VALKEY_TREE,
            Encoding::SortedSet => SKIP_LIST + server.table(self.strings),
            Encoding::Hash => server.table(self.strings / 2),
            Encoding::Stream => {
                let reserve = STREAM_NODE.saturating_sub(allocated(self.last));
                let (reserve, pending) = if server.is_redis_8() {
                    (0, 142)
                } else {
                    (reserve, 77)
                };
                150 + reserve + self.binary / PENDING_STORED * pending
            }
            Encoding::Opaque => self.binary,
        };
        head + self.bytes + rest
    }

    /// A short string shares an allocation with its `object`.
    fn string_size(&self, head: u64, object: u64) -> u64 {
        let embedded = self.last + 4;
        let (shared, limit) = match self.server {
            Server::Redis7_0 | Server::Redis7_2 => (OBJECT + embedded, 64),
            Server::Redis8_2 | Server::Redis8_12 | Server::Valkey8_1 => (object + embedded, 64),
            Server::Valkey9_1 | Server::Valkey9_2 => (object - 8 + embedded, 128),
        };
        if self.is_integer {
            head
        } else if shared > limit {
            head + allocated(string(self.last))
        } else if self.server.embeds_keys() {
            allocated(shared)
        } else {
            head - OBJECT + allocated(shared)
        }
    }
}

fn hash_entry(server: Server, field: u64, value: u64) -> u64 {
    let together = string(field) + value + 4;
    if !server.embeds_keys() {
        allocated(string(field)) + allocated(string(value))
    } else if together <= 128 {
        server.listpack(together)
    } else {
        allocated(8 + string(field)) + allocated(string(value))
    }
}

/// A string with its header and terminator.
const fn string(length: u64) -> u64 {
    length
        + match length {
            0..32 => 2,
            32..256 => 4,
            256..65_536 => 6,
            _ => 10,
        }
}

/// jemalloc's size classes: steps of 8 up to 64, and then four for each doubling.
fn allocated(bytes: u64) -> u64 {
    let step = (bytes.next_power_of_two() / 8).max(8);
    bytes.max(1).next_multiple_of(step)
}
