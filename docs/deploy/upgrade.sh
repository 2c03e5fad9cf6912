#!/usr/bin/env bash
# The steps of an upgrade, for all machines of all shards. docs/operations/upgrading.md explains
# them. A step checks every machine before it stops a node, and may be repeated.
#
#   bash upgrade.sh prepare | install HOST... | verify | back | rescue HOST | accept | update-files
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

# A directory from version 0.1.0 has fewer files, and its commands used variables of the shell.
complete_directory() {
  local file flags=()
  for file in "$(npm root -g)"/holdfast/docs/deploy/*; do
    [ -e "${file##*/}" ] || cp -R "$file" .
  done
  [[ $(holdfast profile list --json) = *'"profiles":[]'* ]] || return 0
  use_shard main
  if [ -f certs/ca.crt ]; then flags+=(--tls-ca "$PWD/certs/ca.crt"); fi
  if [ -f root.token ]; then flags+=(--auth-token-file "$PWD/root.token"); fi
  holdfast profile set production --endpoints "$endpoints" ${flags[@]+"${flags[@]}"}
  holdfast profile use production
}

prepare() {
  local host level
  complete_directory
  find_machines
  # shellcheck disable=SC2016 # The machine's shell expands this.
  require 'test -f holdfast.tgz || test -f "holdfast-$(holdfast --version).tgz"' \
    'lacks the package of its present version. Copy it there as holdfast.tgz.'
  holdfast backup --all-shards --to "backups/before-upgrade-$(date +%F-%H%M%S)"
  level=$(feature_level)
  for host in $machines; do
    state="No node was stopped. $host is not prepared, so repeat the step."
    ssh "$host" 'test -f holdfast.tgz || cp "holdfast-$(holdfast --version).tgz" holdfast.tgz'
    ssh "$host" 'cat > holdfast-new.tgz' < holdfast-new.tgz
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

# Nodes of version 0.1.0 do not report their HTTP ports, which a scrub needs.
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

update_files() {
  local host fits options=
  find_machines
  require "$is_new && cmp -s holdfast-new.tgz holdfast.tgz" 'has not accepted the upgrade.'
  if [[ $(holdfast auth whoami --json) = *'"auth_enabled":true'* ]]; then options+=' auth-required'; fi
  # 2 GiB allow a state of 416 MiB. Leave a fifth of that free.
  fits=$(from_status 'shards.every(({ nodes }) => nodes.every(({ counters = {} }) =>
    counters.state_bytes < 332 * 2 ** 20 && counters.state_bytes_max >= 416 * 2 ** 20))')
  if [[ $fits = *true* ]]; then options+=' memory-max'; else
    echo 'No memory limit is added, because 2 GiB do not suit the state or a machine.' >&2
  fi
  # shellcheck disable=SC2086 # Each option is a word.
  sh "$here/update-files.sh" . $options
  for host in $machines; do
    state="No node was stopped. The files on $host may have changed, and their originals end in .old."
    ssh "$host" "sudo sh -s /etc/holdfast $options && sudo systemctl daemon-reload" < "$here/update-files.sh"
  done
  state='Every machine has the new files, and their originals end in .old.'
  # shellcheck disable=SC2086 # Each host is a word.
  bash "$here/rolling-restart.sh" $machines
}

case "${1:-} $#" in
  'prepare 1' | 'install '[2-9] | 'install '?? | 'verify 1' | 'back 1' | 'rescue 2' | 'accept 1' | 'update-files 1')
    "${1/-/_}" "${@:2}" ;;
  *)
    echo 'usage: bash upgrade.sh prepare | install HOST... | verify | back | rescue HOST | accept | update-files' >&2
    exit 64 ;;
esac
