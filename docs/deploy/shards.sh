# Functions with which the commands of maintenance.md and backup.md work for any number of shards.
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

# use_shard NAME sets these variables from the shard's file. NAME may be empty without shards.
#
#   shard  s1                  unit   holdfast-s1            data  /var/lib/holdfast/s1
#   hosts  an array, by id     peers  1=holdfast-1:7611,…    peer_port, http_port, client_port
use_shard() {
  local id host port
  shard=${1:-main} unit=holdfast-${1:-main} data= peers= hosts=()
  if [ "$shard" = main ]; then unit=holdfast; fi
  if [ -z "${1:-}" ] && has_shards; then
    echo 'This cluster has shards. Name the one that you mean: export SHARD=NAME' >&2
    return 64
  fi
  if [ ! -f "$unit.yaml" ] || [ ! -f "$unit.service" ]; then
    echo "The shard $shard needs the files $unit.yaml and $unit.service in $PWD." >&2
    return 64
  fi
  data=$(sed -nE "s/^data: *[\"']?(\/[^ \"']*[^ \"'/]).*/\1/p" "$unit.yaml")
  while read -r id host port; do
    peer_port=${port:-7601}
    hosts[id]=$host
    peers+=${peers:+,}$id=$host:$peer_port
  done < <(sed -nE "/^peers:/,/^[a-z]/s/^ +([0-9]+): *[\"']?([A-Za-z0-9._-]+):?([0-9]*).*/\1 \2 \3/p" "$unit.yaml")
  if [ -z "$data" ] || [ -z "$peers" ]; then
    echo "$unit.yaml needs an absolute path as data, and a line 'ID: HOST' for each of its peers." >&2
    return 64
  fi
  http_port=$((peer_port - 100)) client_port=$((peer_port - 200))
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
    use_shard "$name"
    for host in "${hosts[@]}"; do
      ssh "$host" "sudo tee /etc/holdfast/$unit.yaml > /dev/null" < "$unit.yaml" || exit
    done
  done
)

# Prints what a JavaScript expression makes of `shards`, the status of each shard. It fails unless
# every shard serves.
from_status() {
  local status
  status=$(holdfast status --json) || { echo 'Not every shard serves; see holdfast status.' >&2; return 69; }
  node -p "const all = JSON.parse(fs.readFileSync(0)), shards = all.shards ?? [all]; $1" <<< "$status"
}

# Prints the highest feature level that is active in any shard.
feature_level() {
  from_status 'Math.max(...shards.flatMap((each) => each.nodes.map((node) => node.feature_level ?? 0)))'
}

# Asks the cluster for its members, and prints the shard, host and client port of each.
members() {
  from_status 'shards.flatMap(({ shard = "main", leader, nodes }) =>
    (nodes.find((node) => node.reachable && node.node_id === leader) ?? nodes.find((node) => node.reachable))
      .members.map(([, address]) => `${shard} ${address.replace(/:(\d+)$/, " $1")}`)).join("\n")'
}

# has_left HOST succeeds if no shard has a member on that host.
has_left() {
  local all left
  all=$(members) || return
  left=$(awk -v host="$1" '$2 == host { printf " %s", $1 }' <<< "$all")
  [ -z "$left" ] || { echo "$1 is still a member of:$left" >&2; return 1; }
}
