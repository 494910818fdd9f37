"""The application for `celery worker`. Run as a script, it produces jobs."""

from celery import Celery
from kombu.exceptions import OperationalError

import jobs

scheme = "sentinel" if jobs.USES_SENTINEL else "redis"
app = Celery(broker=f"{scheme}://{jobs.HOST}:{jobs.PORT}/{jobs.DATABASE}")
if jobs.USES_SENTINEL:
    app.conf.broker_transport_options = {"master_name": "mymaster"}
complete = app.task(jobs.complete)

if __name__ == "__main__":
    jobs.produce(complete.delay, OperationalError)
