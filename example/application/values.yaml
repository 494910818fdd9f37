# redis-cli stands in for the application.
image: docker.io/library/redis:7.2

# The defaults are one pod with 256Mi. A value that is set here also overrides the class that redis.className names.
redis:
  enabled: true
