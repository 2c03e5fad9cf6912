#!/bin/sh
# Adds to the nodes' units and configuration files in DIR what those of earlier versions lack. A
# value that a file already has is kept. The original of a changed file ends in .old.
#
#   sh update-files.sh DIR [auth-required] [memory-max]
set -eu
cd "$1"
shift

# replace FILE gives it the contents of FILE.newPID, and keeps its owner and mode.
replace() {
  if ! cmp -s "$1" "$1.new$$"; then
    cp -p "$1" "$1.old"
    cat "$1.new$$" > "$1"
    echo "updated $PWD/$1"
  fi
  rm "$1.new$$"
}

# append LINE adds an option to the new configuration, unless the node would not read it there.
append() {
  cp -p "$file.new$$" "$file.try$$"
  { [ -z "$(tail -c 1 "$file.new$$")" ] || echo; echo "$1"; } >> "$file.try$$"
  if holdfast config keys "$file.try$$" 2> /dev/null | grep -qx "${1%%:*}"; then
    mv "$file.try$$" "$file.new$$"
  else
    rm "$file.try$$"
    echo "$PWD/$file is not a plain list of options; add ${1%%:*} to it yourself" >&2
    return 1
  fi
}

for unit in holdfast*.service; do
  file=${unit%.service}.yaml
  [ -f "$file" ] || continue
  if [ $# -gt 0 ] && ! keys=$(holdfast config keys "$file"); then
    echo "Cannot read $PWD/$file. This script needs a holdfast command that is newer than 0.3.0, and a valid file." >&2
    exit 64
  fi
  cp -p "$file" "$file.new$$"
  lines='Type=notify\nNotifyAccess=all'
  grep -q '^TimeoutStartSec=' "$unit" || lines="$lines\nTimeoutStartSec=infinity"
  service=$(awk -v lines="$lines" '{ print (/^Type=exec\r?$/ ? lines : $0) }' "$unit")
  for option in "$@"; do
    if echo "$keys" | grep -qx "$option"; then continue; fi
    # A flag or a variable would win over the file. This also finds the unit's MemoryMax.
    if grep -qis "^[^#]*${option%-*}[-_]\\{0,1\\}${option#*-}" "$unit" /etc/default/holdfast; then continue; fi
    if [ "$option" = auth-required ]; then
      append 'auth-required: true' || continue
    elif append 'memory-max: 2GiB'; then
      service=$(printf '%s\n' "$service" | awk '{ print } /^\[Service\]\r?$/ { print "MemoryMax=2G" }')
    fi
  done
  replace "$file"
  [ "$service" != "$(cat "$unit")" ] || continue
  printf '%s\n' "$service" > "$unit.new$$"
  replace "$unit"
done
