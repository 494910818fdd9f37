//! Finds the commands that a Redis source has run and that Valkey lacks. Pure.
//!
//! Valkey's commands are listed rather than the differences, so the commands of modules and of later Redis releases are found too.

use std::collections::BTreeSet;

const VALKEY_9_0: &str = "\
    ACL APPEND ASKING AUTH BGREWRITEAOF BGSAVE BITCOUNT BITFIELD BITFIELD_RO BITOP BITPOS BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH \
    BZMPOP BZPOPMAX BZPOPMIN CLIENT CLUSTER COMMAND COMMANDLOG CONFIG COPY DBSIZE DEBUG DECR DECRBY DEL DELIFEQ DISCARD DUMP ECHO \
    EVAL EVAL_RO EVALSHA EVALSHA_RO EXEC EXISTS EXPIRE EXPIREAT EXPIRETIME FAILOVER FCALL FCALL_RO FLUSHALL FLUSHDB FUNCTION \
    GEOADD GEODIST GEOHASH GEOPOS GEORADIUS GEORADIUS_RO GEORADIUSBYMEMBER GEORADIUSBYMEMBER_RO GEOSEARCH GEOSEARCHSTORE GET \
    GETBIT GETDEL GETEX GETRANGE GETSET HDEL HELLO HEXISTS HEXPIRE HEXPIREAT HEXPIRETIME HGET HGETALL HGETEX HINCRBY HINCRBYFLOAT \
    HKEYS HLEN HMGET HMSET HPERSIST HPEXPIRE HPEXPIREAT HPEXPIRETIME HPTTL HRANDFIELD HSCAN HSET HSETEX HSETNX HSTRLEN HTTL HVALS \
    INCR INCRBY INCRBYFLOAT INFO KEYS LASTSAVE LATENCY LCS LINDEX LINSERT LLEN LMOVE LMPOP LOLWUT LPOP LPOS LPUSH LPUSHX LRANGE \
    LREM LSET LTRIM MEMORY MGET MIGRATE MODULE MONITOR MOVE MSET MSETNX MULTI OBJECT PERSIST PEXPIRE PEXPIREAT PEXPIRETIME PFADD \
    PFCOUNT PFDEBUG PFMERGE PFSELFTEST PING PSETEX PSUBSCRIBE PSYNC PTTL PUBLISH PUBSUB PUNSUBSCRIBE QUIT RANDOMKEY READONLY \
    READWRITE RENAME RENAMENX REPLCONF REPLICAOF RESET RESTORE RESTORE-ASKING ROLE RPOP RPOPLPUSH RPUSH RPUSHX SADD SAVE SCAN \
    SCARD SCRIPT SDIFF SDIFFSTORE SELECT SET SETBIT SETEX SETNX SETRANGE SHUTDOWN SINTER SINTERCARD SINTERSTORE SISMEMBER SLAVEOF \
    SLOWLOG SMEMBERS SMISMEMBER SMOVE SORT SORT_RO SPOP SPUBLISH SRANDMEMBER SREM SSCAN SSUBSCRIBE STRLEN SUBSCRIBE SUBSTR SUNION \
    SUNIONSTORE SUNSUBSCRIBE SWAPDB SYNC TIME TOUCH TTL TYPE UNLINK UNSUBSCRIBE UNWATCH WAIT WAITAOF WATCH XACK XADD XAUTOCLAIM \
    XCLAIM XDEL XGROUP XINFO XLEN XPENDING XRANGE XREAD XREADGROUP XREVRANGE XSETID XTRIM ZADD ZCARD ZCOUNT ZDIFF ZDIFFSTORE \
    ZINCRBY ZINTER ZINTERCARD ZINTERSTORE ZLEXCOUNT ZMPOP ZMSCORE ZPOPMAX ZPOPMIN ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE \
    ZRANGESTORE ZRANK ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREVRANGE ZREVRANGEBYLEX ZREVRANGEBYSCORE ZREVRANK \
    ZSCAN ZSCORE ZUNION ZUNIONSTORE";
const VALKEY_9_1: &str = "CLUSTERSCAN HGETDEL MSETEX";
const VALKEY_9_2: &str = "DELEX HOTKEYS INCREX XACKDEL XDELEX";
/// Redis generates these itself, and counts them when it receives them as a replica.
const INTERNAL: &str = "BITCONVERT BITROAROP TRIMSLOTS XIDMPRECORD";

/// The commands that a reply to `INFO commandstats` counts, in upper case and without subcommands.
pub(super) fn used(statistics: &str) -> BTreeSet<String> {
    let name = |line: &str| {
        let (name, counts) = line.strip_prefix("cmdstat_")?.split_once(':')?;
        let name = name.split('|').next()?;
        (!counts.starts_with("calls=0,")).then(|| name.to_ascii_uppercase())
    };
    statistics.lines().filter_map(name).collect()
}

/// Those of `used` that are not built into this series of Valkey, which is 9.0 or later.
pub(super) fn missing(used: &BTreeSet<String>, series: (u32, u32)) -> Vec<&str> {
    let since = |first, names| if series >= first { names } else { "" };
    let known = [
        VALKEY_9_0,
        since((9, 1), VALKEY_9_1),
        since((9, 2), VALKEY_9_2),
        INTERNAL,
    ]
    .into_iter();
    let known: BTreeSet<&str> = known.flat_map(str::split_whitespace).collect();
    let used = used.iter().map(String::as_str);
    used.filter(|name| !known.contains(name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_that_ran_and_that_the_series_lacks_are_missing() {
        let used = used(
            "# Commandstats\r\ncmdstat_set:calls=3,usec=9\r\ncmdstat_config|get:calls=1,usec=2\r\n\
             cmdstat_JSON.GET:calls=1,usec=2\r\ncmdstat_msetex:calls=10,usec=2\r\ncmdstat_delex:calls=1,usec=2\r\n\
             cmdstat_vadd:calls=0,usec=0,rejected_calls=1\r\ncmdstat_trimslots:calls=1,usec=2\r\n",
        );
        assert_eq!(missing(&used, (9, 0)), ["DELEX", "JSON.GET", "MSETEX"]);
        assert_eq!(missing(&used, (9, 1)), ["DELEX", "JSON.GET"]);
        assert_eq!(missing(&used, (9, 2)), ["JSON.GET"]);
    }
}
