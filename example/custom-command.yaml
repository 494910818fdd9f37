# Custom start commands. They must read the generated configuration files.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: commanded
spec:
  pipeline:
    command: [redis-server, /etc/pipeline/redis.conf, --loglevel, verbose]
  duke:
    command: [/duke, /etc/duke/duke.conf, --sentinel, announce-ip, $(POD_IP)]
