"""The settings for `rq worker`. Run as a script, it produces jobs."""

from redis import RedisError
from rq import Queue
from rq.cli.helpers import get_redis_from_config

import jobs

if jobs.USES_SENTINEL:
    SENTINEL = {"INSTANCES": [(jobs.HOST, jobs.PORT)], "DB": jobs.DATABASE}
else:
    REDIS_HOST, REDIS_PORT, REDIS_DB = jobs.HOST, jobs.PORT, jobs.DATABASE

if __name__ == "__main__":
    queue = Queue(connection=get_redis_from_config(globals()))
    jobs.produce(lambda number: queue.enqueue(jobs.complete, number), RedisError)
