#!/usr/bin/env bash
# Prints the disk id of a node that waits to be added, for `holdfast member replace --disk`.
#
#   bash disk-id.sh HOST
set -euo pipefail
# Without a request in its input the command exits with 1. An earlier version exits with 64.
holdfast decide join < /dev/null 2> /dev/null || [ $? = 1 ] ||
  { echo 'This needs the holdfast command of this version. Install it first.' >&2; exit 64; }
# Only the present run of the unit counts, because an earlier one may have had another disk.
run="\$(systemctl show -p InvocationID --value ${UNIT:-holdfast})"
until request=$(holdfast decide join <<< "${log:-}" 2> /dev/null); do
  if [ "$SECONDS" -gt "${WAIT_S:-300}" ]; then
    printf '%s\n' "${log:-}" "The node on $1 is not waiting to be added; its log is above." >&2
    exit 1
  fi
  sleep 1
  # shellcheck disable=SC2029 # The text of $run is meant to be sent.
  log=$(ssh "$1" "sudo journalctl -o cat _SYSTEMD_INVOCATION_ID=$run")
done
cut -d ' ' -f 4 <<< "$request"
