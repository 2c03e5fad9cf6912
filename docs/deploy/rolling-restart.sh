#!/usr/bin/env bash
# Restarts the nodes on the given hosts, one host at a time. It stops a node only while all members
# of all shards are healthy. docs/operations/deploying.md has examples.
#
#   bash rolling-restart.sh [--run COMMAND] HOST...
#
# COMMAND runs on each host while its nodes are stopped. If it fails, they are started again and the
# script ends. WAIT_S limits each wait, in seconds.

# shellcheck disable=SC2029 # The commands for ssh are put together here.
set -euo pipefail
# shellcheck source=docs/deploy/shards.sh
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

# Sets `units` to the units of the nodes on a host, and `addresses` to their HTTP addresses.
find_nodes() {
  local name at http unit names='' url_host=$1
  if [[ $1 = *:* ]]; then url_host=[$1]; fi
  addresses=()
  while read -r name at _ http; do
    if [ "$at" = "$1" ]; then names+=" $name" addresses+=("$http"); fi
  done <<< "$all_members"
  if [ -n "${UNIT:-}" ] || ! grep -qv '^main ' <<< "$all_members"; then
    units=${UNIT:-holdfast}
    if [ -n "${HTTP_PORT:-}" ] || [ ${#addresses[@]} != 1 ]; then addresses=("$url_host:${HTTP_PORT:-7501}"); fi
    return
  fi
  units=
  for name in $names; do
    unit=holdfast-$name
    # A shard with machines of its own may run as the unit holdfast, without its name.
    if [ "$name" = main ] || ! ssh "$1" "test -e /etc/systemd/system/$unit.service"; then unit=holdfast; fi
    if [[ " $units " = *" $unit "* ]]; then
      echo "$1 has no unit holdfast-$name. Name each unit in turn with UNIT and HTTP_PORT." >&2
      exit 64
    fi
    units+=${units:+ }$unit
  done
  if [ -z "$units" ]; then
    echo "No member is at $1. Use the names that holdfast status shows, or set UNIT and HTTP_PORT." >&2
    exit 64
  fi
}

# Starts the nodes on `host`, and waits until they have caught up with the leader.
# shellcheck disable=SC2031 # The subshell is in a function of shards.sh that is not used here.
start_nodes() {
  local http
  state="$1$units on $host did not start and may be DOWN. Read journalctl -u 'holdfast*' there."
  ssh "$host" "timeout ${WAIT_S:-300} sudo systemctl start $units"
  state="$1$units on $host started, but is NOT READY. Read journalctl -u 'holdfast*' there."
  for http in "${addresses[@]}"; do
    [ "$http" = off ] || wait_for curl -gfsS --max-time 5 "http://$http/readyz"
  done
  state="$1$units on $host runs again and is ready."
}

# However the script fails, it says how it has left the nodes.
state='No node was stopped.' finished='' untouched=("$@")
report() {
  echo "$state"
  if [ -n "$finished" ]; then echo "Finished before that:$finished"; fi
  if [ ${#untouched[@]} -gt 0 ]; then echo "Not touched: ${untouched[*]}"; fi
}
trap '[ $? = 0 ] || report >&2' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

echo 'waiting until all members are healthy'
wait_for cluster_status --require-healthy
all_members=$(member_addresses)
for host in "$@"; do find_nodes "$host"; done
for host in "$@"; do
  find_nodes "$host"
  echo "restarting $units on $host"
  untouched=("${untouched[@]:1}")
  state="$units on $host may be STOPPED. To start: ssh $host sudo systemctl start $units"
  ssh "$host" "sudo systemctl stop $units"
  if ! ssh "$host" "$command"; then
    start_nodes "The command failed on $host. "
    exit 1
  fi
  start_nodes ''
  wait_for cluster_status --require-healthy
  finished+=" $host"
done
echo 'done: all members are healthy'
