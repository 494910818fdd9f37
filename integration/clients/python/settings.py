"""What both clients are told: where the sentinels are, how long to wait, and how a server is known by TLS."""

import os
import sys

PAUSE_SECONDS = int(os.environ.get("PAUSE_MILLISECONDS", "5")) / 1000
# For how long a write that failed is tried again.
REPEAT_SECONDS = int(os.environ.get("REPEAT_SECONDS", "0"))
# Whether every write opens a new connection.
RECONNECT = "RECONNECT" in os.environ
# Whether the library keeps its own timeouts and discovery settings.
HAS_DEFAULTS: bool = "LIBRARY_DEFAULTS" in os.environ
# Whether the group announces hostnames, so that the certificate can be verified for each of them.
VERIFIES_HOSTS: bool = "VERIFY_HOSTS" in os.environ

host, port = sys.argv[1].split(":")
SENTINELS = [(host, int(port))]
PREFIX = sys.argv[2]
# With "service", the address is that of the master's Service instead of a sentinel.
WAY = sys.argv[3]

authority = os.environ.get("REDIS_CA")
TLS = {"ssl": True, "ssl_ca_certs": authority} if authority else {}
SERVER_TLS = {**TLS, "ssl_check_hostname": VERIFIES_HOSTS} if authority else {}

TIMEOUTS = {} if HAS_DEFAULTS else {"socket_timeout": 1, "socket_connect_timeout": 1}

SENTINEL = {"password": os.environ.get("SENTINEL_PASSWORD"), **TIMEOUTS, **TLS}
USER = {"username": os.environ["REDIS_USERNAME"]} if "REDIS_USERNAME" in os.environ else {}
SERVER = {**USER, "password": os.environ.get("REDIS_PASSWORD"), **TIMEOUTS, **SERVER_TLS}
