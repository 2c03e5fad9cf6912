#!/usr/bin/env bash
# The steps of an upgrade, for all machines of all shards. docs/operations/deploying.md explains
# them. A step checks every machine before it stops a node, and may be repeated.
#
#   bash upgrade.sh prepare | install HOST... | verify | back | rescue HOST | accept
#
# In its home directory each machine has the previous package as holdfast.tgz and the new one as
# holdfast-new.tgz. While the new one is installed, holdfast.installed has its checksum.

# shellcheck disable=SC2029 # The commands for ssh are put together here.
set -euo pipefail
here=$(dirname "$0")
# shellcheck source=docs/deploy/shards.sh
. "$here/shards.sh"
limit=HOLDFAST_FEATURE_LEVEL_MAX
remove_limit="sudo touch /etc/default/holdfast && sudo sed -i /^$limit=/d /etc/default/holdfast"
install_old='rm -f holdfast.installed && sudo npm install -g ./holdfast.tgz'
is_new='cksum < holdfast-new.tgz | cmp -s - holdfast.installed'
state='No node was stopped, and no machine was changed.'
trap '[ $? = 0 ] || echo "The step failed. $state" >&2' EXIT

find_machines() { machines=$(members | awk '{ print $2 }' | sort -u); }

# require COMMAND TEXT ends the step with TEXT unless COMMAND succeeds on every machine.
require() {
  local host status
  for host in $machines; do
    ssh "$host" "$1" && continue || status=$?
    if [ "$status" = 255 ]; then echo "ssh cannot reach $host." >&2; else echo "$host $2" >&2; fi
    exit 1
  done
}

require_way_back() {
  require "sudo grep -qs ^$limit= /etc/default/holdfast && test -f holdfast.tgz" \
    'is not prepared for an upgrade, or the upgrade was already accepted or taken back.'
}

require_new_version() {
  require "$is_new" 'does not have the new version. Install it there first.'
}

# The new version refuses peers below this level, so it cannot join them one at a time.
require_level() {
  local lowest floor=12
  lowest=$(feature_level min)
  [ "$lowest" -lt "$floor" ] || return 0
  echo "The cluster is at feature level $lowest, and these steps need level $floor. Upgrade it to 0.6.0" \
    'first and accept that, or see "Upgrade from an earlier release" in docs/operations/upgrading.md.' >&2
  exit 1
}

# Lets the new version check the files of each node that runs on a host, with that node's variables
# and limit on open files. Node reads the variables, because a shell would run the second word of
# an unquoted value.
check_on() {
  # shellcheck disable=SC2016 # The machine's shell expands this.
  ssh "$1" 'trap "sudo rm -rf holdfast-check" EXIT
    sudo touch /etc/default/holdfast && sudo npm install -g ./holdfast-new.tgz --prefix holdfast-check || exit
    for file in $(sudo ls /etc/holdfast); do
      [ "${file%.yaml}" != "$file" ] || continue
      pid=$(systemctl show -p MainPID --value "${file%.yaml}") && [ "$pid" != 0 ] || continue
      files=$(sudo awk "/^Max open files/ { print \$5 }" "/proc/$pid/limits") || exit
      sudo sh -c "ulimit -n $files; exec \"\$@\"" sh \
        node --env-file=/etc/default/holdfast holdfast-check/bin/holdfast \
        serve --config "/etc/holdfast/$file" --check > /dev/null || exit
    done'
}

prepare() {
  local host level name
  require_level
  # The new version must be able to read the files that the nodes and `rescue` use.
  for name in $(all_shards); do use_shard "$name"; done
  find_machines
  # shellcheck disable=SC2016 # The machine's shell expands this.
  require 'test -f holdfast.tgz || test -f "holdfast-$(holdfast --version).tgz"' \
    'lacks the package of its present version. Copy it there as holdfast.tgz.'
  holdfast backup --all-shards --to "backups/before-upgrade-$(date +%F-%H%M%S)"
  level=$(feature_level max)
  for host in $machines; do
    state="No node was stopped. $host is not prepared, so repeat the step."
    ssh "$host" 'test -f holdfast.tgz || cp "holdfast-$(holdfast --version).tgz" holdfast.tgz'
    ssh "$host" 'cat > holdfast-new.tgz' < holdfast-new.tgz
    check_on "$host"
    ssh "$host" "$remove_limit && echo $limit=$level | sudo tee -a /etc/default/holdfast"
  done
}

install() {
  machines=$*
  require_way_back
  state='Repeat it or go back. If a node does not start, run: bash upgrade.sh rescue HOST'
  bash "$here/rolling-restart.sh" \
    --run 'sudo npm install -g ./holdfast-new.tgz && cksum < holdfast-new.tgz > holdfast.installed' "$@"
}

# A scrub needs the HTTP port, so it leaves out a node that has none.
verify() {
  local all name http
  all=$(member_addresses)
  for name in $(awk '{ print $1 }' <<< "$all" | uniq); do
    http=$(awk -v name="$name" '$1 == name && $4 != "off" { printf "%s%s", n++ ? "," : "", $4 }' <<< "$all")
    echo "shard $name"
    holdfast verify --scrub --shard "$name" ${http:+--http "$http"}
  done
}

back() {
  local host
  find_machines
  require_way_back
  state='The way back is still open. If a node does not start, run: bash upgrade.sh rescue HOST'
  # shellcheck disable=SC2086 # Each host is a word.
  bash "$here/rolling-restart.sh" --run "$install_old" $machines
  for host in $machines; do
    state="All nodes run the previous version, but /etc/default/holdfast on $host still has $limit."
    ssh "$host" "$remove_limit"
  done
}

rescue() {
  local units
  machines=$1 units=$(units_on "$1")
  require_way_back
  state="The nodes on $1 are DOWN, and the previous version is not installed."
  ssh "$1" "sudo systemctl stop $units && $install_old"
  state="The previous version is installed on $1, but its nodes are DOWN. Read their journal."
  ssh "$1" "sudo systemctl start $units"
}

accept() {
  local host
  find_machines
  require_new_version
  state='The feature level may rise at any restart, so do not go back. Repeat the step.'
  for host in $machines; do ssh "$host" "$remove_limit"; done
  # shellcheck disable=SC2086 # Each host is a word.
  bash "$here/rolling-restart.sh" $machines
  state='All nodes run the new version, but not every holdfast.tgz is the new one. Repeat the step.'
  for host in $machines; do
    ssh "$host" 'cmp -s holdfast-new.tgz holdfast.tgz ||
      { cp holdfast.tgz holdfast-previous.tgz && cp holdfast-new.tgz holdfast.tgz; }'
  done
}

case "${1:-} $#" in
  'prepare 1' | 'install '[2-9] | 'install '?? | 'verify 1' | 'back 1' | 'rescue 2' | 'accept 1')
    "$@" ;;
  *)
    echo 'usage: bash upgrade.sh prepare | install HOST... | verify | back | rescue HOST | accept' >&2
    exit 64 ;;
esac
