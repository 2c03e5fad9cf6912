#!/bin/sh
# Adds to the nodes' units and configuration files in DIR what those of earlier versions lack. A
# value that a file already has is kept. The original of a changed file ends in .old.
#
#   sh update-files.sh DIR [auth-required] [memory-max]
set -eu
cd "$1"
shift

# replace FILE TEXT keeps the file's owner and mode.
replace() {
  [ "$2" != "$(cat "$1")" ] || return 0
  cp -p "$1" "$1.old"
  printf '%s\n' "$2" > "$1"
  echo "updated $PWD/$1"
}

for unit in holdfast*.service; do
  file=${unit%.service}.yaml
  [ -f "$file" ] || continue
  settings=$(cat "$file")
  lines='Type=notify\nNotifyAccess=all'
  grep -q '^TimeoutStartSec=' "$unit" || lines="$lines\nTimeoutStartSec=infinity"
  service=$(awk -v lines="$lines" '{ print ($0 == "Type=exec" ? lines : $0) }' "$unit")
  for option in "$@"; do
    # The option may be spelt in other ways, or be set by a variable, which would win.
    pattern="^[^#]*${option%-*}[-_]\\{0,1\\}${option#*-}"
    if grep -qis "$pattern" "$file" "$unit" /etc/default/holdfast; then continue; fi
    if grep -q '^[^#:]*{' "$file" || ! grep -q '^[a-z][a-zA-Z_-]*:' "$file"; then
      echo "$PWD/$file is not a plain list of options; add $option to it yourself" >&2
      continue
    fi
    if [ "$option" = auth-required ]; then
      settings=$(printf '%s\n' "$settings" 'auth-required: true')
    else
      settings=$(printf '%s\n' "$settings" 'memory-max: 2GiB')
      service=$(printf '%s\n' "$service" | awk '{ print } $0 == "[Service]" { print "MemoryMax=2G" }')
    fi
  done
  replace "$file" "$settings"
  replace "$unit" "$service"
done
