"""The settings for `rq worker`. Run as a script, it produces jobs."""

from redis import RedisError
from redis.backoff import ExponentialBackoff
from redis.retry import Retry
from redis.sentinel import SentinelManagedConnection
from rq import Queue
from rq.cli.helpers import get_redis_from_config

import jobs


class RediscoveringConnection(SentinelManagedConnection):
    """Looks the master up before a retry; redis-py 8.2 reuses the old address."""

    def send_packed_command(
        self, command: list[bytes], check_health: bool = True
    ) -> None:
        self.connect()
        super().send_packed_command(command, check_health)


if jobs.USES_SENTINEL:
    SENTINEL = {
        "INSTANCES": [(jobs.HOST, jobs.PORT)],
        "DB": jobs.DATABASE,
        # Without these, a worker exits if its connection closes in the middle of a
        # command other than the wait for a job. Redis Sentinel has the same effect.
        "CONNECTION_KWARGS": {
            "connection_class": RediscoveringConnection,
            "retry": Retry(ExponentialBackoff(), 10),
        },
    }
else:
    REDIS_HOST, REDIS_PORT, REDIS_DB = jobs.HOST, jobs.PORT, jobs.DATABASE

if __name__ == "__main__":
    queue = Queue(connection=get_redis_from_config(globals()))
    jobs.produce(lambda number: queue.enqueue(jobs.complete, number), RedisError)
