//! A data set with every type, and a description of it that does not depend on encodings.

use anyhow::{Result, ensure};

use crate::support::Group;

/// Matches the keys that [`populate`] writes.
pub(super) const TYPED: &str = "typed:*";

const POPULATE: &str = r"
for _, db in ipairs({0, 3, 15}) do
  redis.call('SELECT', db)
  for _, size in ipairs({3, 600}) do
    local key = 'typed:' .. size .. ':'
    for i = 1, size do
      redis.call('APPEND', key .. 'string', string.char(i % 256, db))
      redis.call('INCR', key .. 'counter')
      redis.call('RPUSH', key .. 'list', i)
      redis.call('SADD', key .. 'integers', i)
      redis.call('SADD', key .. 'set', 'm' .. i)
      redis.call('HSET', key .. 'hash', 'f' .. i, i)
      redis.call('ZADD', key .. 'sorted', i / 7, i)
      redis.call('XADD', key .. 'stream', '*', 'n', i)
      redis.call('PFADD', key .. 'estimate', i)
      redis.call('SETBIT', key .. 'bitmap', i * 3, 1)
      redis.call('GEOADD', key .. 'places', i / 10, 50, i)
    end
    redis.call('XGROUP', 'CREATE', key .. 'stream', 'workers', 0)
    redis.call('XREADGROUP', 'GROUP', 'workers', 'one', 'COUNT', 2, 'STREAMS', key .. 'stream', '>')
    redis.call('EXPIRE', key .. 'list', 86400)
    -- Older servers cannot expire hash fields.
    redis.pcall('HEXPIRE', key .. 'hash', 86400, 'FIELDS', 1, 'f1')
  end
end
return 'populated'";

const LIBRARY: &str =
    "#!lua name=shop\nredis.register_function('answer', function() return 42 end)";

/// Returns the number and digest of the keys that match its argument, for each database.
pub(super) const DESCRIBE: &str = r"
local function sorted(list) table.sort(list) return list end
local read = {
  string = function(key) return redis.call('GET', key) end,
  list = function(key) return redis.call('LRANGE', key, 0, -1) end,
  set = function(key) return sorted(redis.call('SMEMBERS', key)) end,
  zset = function(key) return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES') end,
  stream = function(key) return {redis.call('XRANGE', key, '-', '+'), redis.call('XPENDING', key, 'workers')} end,
  hash = function(key)
    local fields = sorted(redis.call('HKEYS', key))
    return {fields, redis.call('HMGET', key, unpack(fields)), redis.pcall('HPEXPIRETIME', key, 'FIELDS', 1, 'f1')[1]}
  end,
}
local lines = {}
for db = 0, 15 do
  redis.call('SELECT', db)
  local keys, digest = sorted(redis.call('KEYS', ARGV[1])), ''
  for _, key in ipairs(keys) do
    local value = read[redis.call('TYPE', key).ok](key)
    digest = redis.sha1hex(cmsgpack.pack(digest, key, value, redis.call('PEXPIRETIME', key)))
  end
  if #keys > 0 then table.insert(lines, 'db' .. db .. ' ' .. #keys .. ' ' .. digest) end
end
return lines";

/// Runs a command on a Pipeline's master, with its password and TLS.
pub(super) async fn cli(group: &Group<'_>, name: &str, words: &[&str]) -> Result<String> {
    let output = group
        .plugin(&[&["cli", name, "--"], words].concat())
        .await?;
    Ok(output.trim().to_owned())
}

pub(super) async fn populate(group: &Group<'_>) -> Result<()> {
    let reply = cli(group, "demo", &["EVAL", POPULATE, "0"]).await?;
    ensure!(reply == "populated", "{reply}");
    let reply = cli(group, "demo", &["FUNCTION", "LOAD", LIBRARY]).await?;
    ensure!(reply == "shop", "{reply}");
    Ok(())
}

/// Describes the keys that match `pattern`, and checks that the function library is loaded.
pub(super) async fn contents(group: &Group<'_>, name: &str, pattern: &str) -> Result<String> {
    let answer = cli(group, name, &["FCALL", "answer", "0"]).await?;
    ensure!(answer == "42", "{answer}");
    let described = cli(group, name, &["EVAL", DESCRIBE, "0", pattern]).await?;
    ensure!(described.contains("db15 22 "), "{described}");
    Ok(described)
}
