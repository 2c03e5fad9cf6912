#!/usr/bin/env bash
# start.sh SCRIPT ARGUMENT...: runs a script of this directory in a lab, which has its own cgroups,
# mounts and processes. The lab ends with the script.
#
# The lab sees the directories RUN, PROJECT, TOOLS, NODE and IMAGES below /mnt, in lower case. With
# OWNER set, its root is that user of the machine. It has no network unless KEEP_NETWORK is set.
set -euo pipefail
here=$(dirname "$(realpath "$0")")

case ${STAGE:-cgroups} in
  cgroups)
    STAGE=mounts exec bash "$here/cgroups.sh" unshare --mount bash "$0" "$@"
    ;;
  mounts)
    # The lab's users may not be allowed to enter the directories above these.
    stage=$RUN/stage
    mkdir -p "$stage"
    mount -t tmpfs -o mode=755 tmpfs "$stage"
    mkdir "$stage"/{run,project,tools,node,images}
    mount --bind "$RUN" "$stage/run"
    mount --bind "$IMAGES" "$stage/images"
    mount --bind -o ro "$PROJECT" "$stage/project"
    mount --bind -o ro "$TOOLS" "$stage/tools"
    mount --bind -o ro "$NODE" "$stage/node"
    mount --move "$stage" /mnt
    cd /mnt/run
    chmod 755 .
    enter=()
    if [ -n "${OWNER:-}" ]; then
      chown -R "$OWNER:$OWNER" .
      # A process that waits for its input keeps the namespace alive until this script has ended.
      coproc unshare --user sh -c 'echo; exec cat'
      read -r <&"${COPROC[0]}"
      for map in uid_map gid_map; do echo "0 $OWNER 65536" > "/proc/$COPROC_PID/$map"; done
      enter=(nsenter --user --target "$COPROC_PID")
    fi
    namespaces=(--mount --pid --cgroup --ipc --uts)
    [ -n "${KEEP_NETWORK:-}" ] || namespaces+=(--net)
    "${enter[@]}" env -i STAGE=inside KEEP_NETWORK="${KEEP_NETWORK:-}" HOME=/mnt/run \
      PATH=/mnt/run/bin:/usr/sbin:/usr/bin:/mnt/tools/bin \
      unshare "${namespaces[@]}" --fork --kill-child \
      bash /mnt/project/test/containers/lab/start.sh "$@"
    ;;
  inside)
    unset STAGE
    # /proc is still the machine's, so this is the id by which a test enters the lab.
    read -r pid _ < /proc/self/stat
    echo "$pid" > pid
    mount -t proc proc /proc
    bash "$here/hide-machine.sh" /mnt/run
    exec bash "$here/$1" "${@:2}"
    ;;
esac
