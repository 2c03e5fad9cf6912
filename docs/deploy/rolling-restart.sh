#!/usr/bin/env bash
# Restarts the nodes on the given hosts, one at a time. It stops a node only while all members are
# healthy. docs/operations/maintenance.md has examples.
#
#   bash rolling-restart.sh [--run COMMAND] HOST...
#
# COMMAND runs on each host while its node is stopped. WAIT_S limits each wait, in seconds.
set -euo pipefail
unit=${UNIT:-holdfast}
http_port=${HTTP_PORT:-7501}
command=true
if [ "${1:-}" = --run ]; then
  command=$2
  shift 2
fi
if [ $# -eq 0 ]; then
  echo 'usage: bash rolling-restart.sh [--run COMMAND] HOST...' >&2
  exit 64
fi

# Repeats a check until it passes. At the limit, shows the check's output and ends the script.
wait_for() {
  local deadline=$((SECONDS + ${WAIT_S:-300})) output
  until output=$("$@" 2>&1); do
    if [ "$SECONDS" -ge "$deadline" ]; then
      printf '%s\n' "$output" "This check still fails, so no further node is stopped: $*" >&2
      exit 1
    fi
    sleep 1
  done
}

echo 'waiting until all members are healthy'
wait_for holdfast status --require-healthy
for host in "$@"; do
  echo "restarting the node on $host"
  ssh "$host" "sudo systemctl stop $unit && { $command; } && sudo systemctl start $unit"
  # A node is ready once it has caught up with the leader.
  wait_for curl -fsS --max-time 5 "http://$host:$http_port/readyz"
  wait_for holdfast status --require-healthy
done
echo 'done: all members are healthy'
