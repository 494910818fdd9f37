#!/usr/bin/env bash
# Usage: writer.sh PASSWORD HOST:PORT PREFIX
# Writes on one connection until that fails, and prints the number of each acknowledged write. Error replies go to standard error.
trap '' PIPE

request() {
  printf '%s\r\n' "$1" >&3 && read -r reply <&3 || return
  [[ $reply == +OK* ]] || { echo "$reply" >&2 && false; }
}

number=0
while sleep 0.1; do
  {
    request "AUTH \"$1\"" || continue
    while request "SET $3$((++number)) x"; do
      echo "$number"
      sleep 0.02
    done
  } 3<> "/dev/tcp/${2%:*}/${2##*:}"
done
