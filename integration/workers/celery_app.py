"""The application for `celery worker`. Run as a script, it produces jobs."""

from celery import Celery
from kombu.exceptions import OperationalError

import jobs

scheme = "sentinel" if jobs.USES_SENTINEL else "redis"
app = Celery(broker=f"{scheme}://{jobs.HOST}:{jobs.PORT}/{jobs.DATABASE}")
app.conf.broker_transport_options = {
    # A worker pops a job and then records it as unacknowledged. Without a retry it
    # drops the job if the connection closes in between, as in any change of master.
    "retry_on_timeout": True,
    # By default a worker waits for ever on a connection to a pod that is gone.
    "socket_timeout": 5,
    "socket_connect_timeout": 5,
    # Unacknowledged jobs are redelivered after an hour by default: too late for a test.
    "visibility_timeout": 10,
    "unacked_restore_throttle": 1,
}
# With retry_on_timeout, kombu 5.7 reopens a closed Pub/Sub connection without
# subscribing, and then waits on it for ever. This and --without-gossip avoid Pub/Sub.
app.conf.worker_enable_remote_control = False
if jobs.USES_SENTINEL:
    app.conf.broker_transport_options["master_name"] = "mymaster"
complete = app.task(jobs.complete)

if __name__ == "__main__":
    jobs.produce(complete.delay, OperationalError)
