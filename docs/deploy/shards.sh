# shellcheck shell=bash
# Functions with which the commands of deploying.md and backup.md work for any number of shards.
# Load them in ~/holdfast-cluster with `. ./shards.sh`.
#
# The shard main has the files holdfast.service and holdfast.yaml. Any other has
# holdfast-NAME.service and holdfast-NAME.yaml. A cluster without shards counts as main.

# Prints the names of the shards that have their files here.
all_shards() {
  local file name
  echo main
  for file in holdfast-*.service; do
    name=${file%.service}
    if [ -f "$name.yaml" ]; then echo "${name#holdfast-}"; fi
  done
}

nodes_in() {
  holdfast config nodes "$1" --installed-in /etc/holdfast && return
  echo "Cannot read $1. This script needs the holdfast command and a valid file." >&2
  return 64
}

# use_shard NAME sets these variables from the shard's file. NAME may be empty without shards.
#
#   shard  s1             hosts  an array, by id        peers    1=holdfast-1:7611,…
#   unit   holdfast-s1    endpoints  holdfast-1:7411,…  clients  1=holdfast-1:7411,…
#
# It also calls use_node for the lowest id.
use_shard() {
  local id host peer client
  shard=${1:-main} unit=holdfast-${1:-main} shard_nodes='' data='' peers='' clients='' endpoints='' hosts=()
  if [ "$shard" = main ]; then unit=holdfast; fi
  if [ -z "${1:-}" ] && has_shards; then
    echo 'This cluster has shards. Name the one that you mean: export SHARD=NAME' >&2
    return 64
  fi
  if [ ! -f "$unit.yaml" ] || [ ! -f "$unit.service" ]; then
    echo "The shard $shard needs the files $unit.yaml and $unit.service in $PWD." >&2
    return 64
  fi
  shard_nodes=$(nodes_in "$unit.yaml") || return
  while read -r id host peer client _; do
    hosts[id]=$host
    peers+=${peers:+,}$id=$peer clients+=${clients:+,}$id=$client endpoints+=${endpoints:+,}$client
  done <<< "$shard_nodes"
  use_node "${peers%%=*}"
}

# use_node ID sets these variables for one node of that shard, because they may differ by node.
#
#   data  /var/lib/holdfast/s1    peer_address, client_address, http_address  holdfast-1:7611, …
#                                 peer_port, client_port, http_port           7611, …
# shellcheck disable=SC2034 # The caller reads them.
use_node() {
  local id
  while read -r id _ peer_address client_address http_address data; do
    peer_port=${peer_address##*:} client_port=${client_address##*:} http_port=${http_address##*:}
    if [ "$id" = "$1" ]; then return; fi
  done <<< "$shard_nodes"
  echo "$unit.yaml has no node $1 among its peers." >&2
  return 64
}

# as_root HOST WORD... runs a command there with sudo. Unlike with ssh, each word arrives unchanged.
as_root() {
  local word line=sudo quote="'\"'\"'"
  for word in "${@:2}"; do line+=" '${word//\'/$quote}'"; done
  # shellcheck disable=SC2029 # The words are quoted for the other shell.
  ssh "$1" "$line"
}

# retire_node ID HOST disables the shard's unit on that host, and deletes the node's data directory.
# It changes nothing if the node is still a member, or if the directory is not that node's.
retire_node() {
  local directory
  decide left "$shard" "$1" || return
  directory=$(as_root "$2" holdfast config data "/etc/holdfast/$unit.yaml" "$1") || {
    echo "Nothing of $unit was changed on $2." >&2
    return 1
  }
  as_root "$2" systemctl disable --now "$unit" &&
    if [ -n "$directory" ]; then as_root "$2" rm -r -- "$directory"; fi
}

# Succeeds if the files here or the nodes know of several shards.
has_shards() {
  [ "$(all_shards)" != main ] || [[ $(holdfast status --json --timeout 2s 2> /dev/null) = *'"shards":['* ]]
}

# shards_on HOST prints the shards whose files name that host.
shards_on() (
  for name in $(all_shards); do
    use_shard "$name" || exit
    if [[ " ${hosts[*]} " = *" $1 "* ]]; then echo "$name"; fi
  done
)

# units_on HOST prints their units.
units_on() {
  local names
  names=$(shards_on "$1") || return
  [ -n "$names" ] || { echo "No file in $PWD has $1 among its peers." >&2; return 64; }
  sed 's/^/holdfast-/; s/^holdfast-main$/holdfast/' <<< "$names" | xargs
}

# Checks the file of each shard on one of its machines, and then copies each to all its machines.
copy_configuration() (
  for name in $(all_shards); do
    use_shard "$name" && set -- "${hosts[@]}" &&
      ssh "$1" 'sudo tee /etc/holdfast/new.yaml > /dev/null' < "$unit.yaml" &&
      ssh "$1" sudo holdfast serve --config /etc/holdfast/new.yaml --check || exit
  done
  for name in $(all_shards); do
    use_shard "$name" || exit
    for host in "${hosts[@]}"; do
      # shellcheck disable=SC2029 # Only this shell knows the unit.
      ssh "$host" "sudo tee /etc/holdfast/$unit.yaml > /dev/null" < "$unit.yaml" || exit
    done
  done
)

# Runs holdfast status, but takes exit code 79 (tokens ahead of the clock) for success.
cluster_status() {
  holdfast status "$@" || { local code=$?; [ "$code" = 79 ] || return "$code"; }
}

# Runs `holdfast decide` with these arguments on the present status. Fails unless all shards serve.
decide() {
  local status
  status=$(cluster_status --json) || { echo 'Not every shard serves; see holdfast status.' >&2; return 69; }
  holdfast decide "$@" <<< "$status"
}

# feature_level min | max prints the lowest or the highest of the shards' feature levels.
feature_level() {
  decide level "$1"
}

# Prints the shard, host, client port and HTTP address of each member. That address may be `off`.
member_addresses() {
  decide members
}

# Prints the same without the HTTP addresses.
members() {
  local all
  all=$(member_addresses) && cut -d ' ' -f 1-3 <<< "$all"
}

# has_left HOST succeeds if no shard has a member on that host.
has_left() {
  local all left
  all=$(members) || return
  left=$(awk -v host="$1" '$2 == host { printf " %s", $1 }' <<< "$all")
  [ -z "$left" ] || { echo "$1 is still a member of:$left" >&2; return 1; }
}
