"""The job and the producer loop shared by the Celery and RQ applications."""

import itertools
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

HOST = os.environ["QUEUE_HOST"]
PORT = int(os.environ["QUEUE_PORT"])
DATABASE = int(os.environ["QUEUE_DATABASE"])
USES_SENTINEL = os.environ["QUEUE_ROUTE"] == "sentinel"
RECORDS = Path(os.environ["QUEUE_RECORDS"])


def record(name: str, number: int) -> None:
    """Append a job number to a file that the test reads."""
    with (RECORDS / name).open("a") as file:
        file.write(f"{number}\n")


def complete(number: int) -> None:
    """Run one job."""
    record("completed", number)


def produce(enqueue: Callable[[int], object], *errors: type[Exception]) -> None:
    """Enqueue two jobs a second and record those that were accepted."""
    for number in itertools.count():
        try:
            enqueue(number)
        except errors as error:
            print(f"job {number} was rejected: {error!r}", file=sys.stderr)
        else:
            record("accepted", number)
        time.sleep(0.5)
