#!/usr/bin/env bash
# hide-machine.sh DIRECTORY: in new namespaces, hides the sockets, the state and the cgroups of the
# machine. What is written to /var goes to DIRECTORY.
set -euo pipefail
mkdir -p "$1"/var/{lib,log,tmp}
ln -sfn /run "$1/var/run"
mount --bind "$1/var" /var
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs tmpfs /tmp
mount -t tmpfs tmpfs /dev/shm
[ -n "$KEEP_NETWORK" ] || mount -t sysfs sysfs /sys
mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
while IFS=: read -r _ controller _; do
  [ -n "$controller" ] || continue
  directory=/sys/fs/cgroup/${controller#name=}
  mkdir "$directory"
  mount -t cgroup -o "${controller/#name=/none,name=}" cgroup "$directory"
done < /proc/self/cgroup

[ -z "$KEEP_NETWORK" ] || exit 0
ip link set lo up
echo 'nameserver 127.0.0.1' > /run/resolv.conf
echo "127.0.0.1 localhost $(hostname)" > /run/hosts
for file in resolv.conf hosts; do mount --bind "/run/$file" "/etc/$file"; done
