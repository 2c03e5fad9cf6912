#!/usr/bin/env bash
# cgroups.sh COMMAND...: runs a command in new cgroups of version 1 below the caller's own, and
# removes them afterwards. With OWNER set, that user may create further cgroups in them.
set -euo pipefail
groups=()

remove_groups() {
  # The kernel needs a moment to end the processes of a PID namespace.
  for _ in {1..30}; do
    find "${groups[@]}" -depth -type d -delete 2> /dev/null && return
    sleep 1
  done
}

trap remove_groups EXIT
while IFS=: read -r _ controller path; do
  [ -n "$controller" ] || continue
  group=/sys/fs/cgroup/${controller#name=}${path%/}/holdfast-lab-$$
  mkdir "$group"
  groups+=("$group")
  if [ "$controller" = cpuset ]; then
    for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" > "$group/$file"; done
  fi
  [ -z "${OWNER:-}" ] || chown -R "$OWNER:$OWNER" "$group"
done < /proc/self/cgroup
(
  for group in "${groups[@]}"; do echo $BASHPID > "$group/cgroup.procs"; done
  exec "$@"
)
