#!/usr/bin/env bash
# Restarts the nodes on the given hosts, one host at a time. It stops a node only while all members
# of all shards are healthy. docs/operations/maintenance.md has examples.
#
#   bash rolling-restart.sh [--run COMMAND] HOST...
#
# COMMAND runs on each host while its nodes are stopped. WAIT_S limits each wait, in seconds.
set -euo pipefail
. "$(dirname "$0")/shards.sh"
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

# Sets `units` to the units of the nodes on a host, and `ports` to their HTTP ports.
find_nodes() {
  local node name port unit
  units=${UNIT:-holdfast} ports=${HTTP_PORT:-7501}
  if [ -n "${UNIT:-}" ] || ! grep -qv '^main ' <<< "$all_members"; then return; fi
  units= ports=
  for node in $(awk -v host="$1" '$2 == host { print $1 ":" $3 }' <<< "$all_members"); do
    name=${node%:*} port=${node#*:} unit=holdfast-${node%:*}
    # A shard with machines of its own may run under the usual name.
    if [ "$name" = main ] || ! ssh "$1" "test -e /etc/systemd/system/$unit.service"; then unit=holdfast; fi
    if [[ " $units " = *" $unit "* ]]; then
      echo "$1 has no unit holdfast-$name. Name each unit in turn with UNIT and HTTP_PORT." >&2
      exit 64
    fi
    units+=${units:+ }$unit ports+=" $((port + 100))"
  done
  if [ -z "$units" ]; then
    echo "No member is at $1. Use the names that holdfast status shows, or set UNIT and HTTP_PORT." >&2
    exit 64
  fi
}

echo 'waiting until all members are healthy'
wait_for holdfast status --require-healthy
all_members=$(members)
for host in "$@"; do find_nodes "$host"; done
for host in "$@"; do
  find_nodes "$host"
  echo "restarting $units on $host"
  ssh "$host" "sudo systemctl stop $units && { $command; } && sudo systemctl start $units"
  # A node is ready once it has caught up with the leader.
  for port in $ports; do wait_for curl -fsS --max-time 5 "http://$host:$port/readyz"; done
  wait_for holdfast status --require-healthy
done
echo 'done: all members are healthy'
