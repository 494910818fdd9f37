"""Writes through redis-py's cluster client, and prints the number of each acknowledged write."""

import itertools
import sys
import time

from redis.cluster import RedisCluster
from redis.exceptions import RedisClusterException, RedisError

from settings import PAUSE_SECONDS, PREFIX, SERVER, host, port

redis = RedisCluster(
    host,
    int(port),
    # Keeps the Service as a seed, because every pod address can change.
    dynamic_startup_nodes=False,
    require_full_coverage=False,
    **SERVER,
)
for number in itertools.count(1):
    try:
        redis.set(f"{PREFIX}{number}", "x")
        print(number, flush=True)
    except (RedisError, RedisClusterException) as error:
        print(f"{number}: {error!r}", file=sys.stderr, flush=True)
    time.sleep(PAUSE_SECONDS)
