#!/bin/sh
# Takes a backup into a new directory below DIR, points DIR/latest at it, and keeps the newest KEEP.
# Nothing is deleted unless the new backup is complete. FLAGs go to `holdfast backup`.
#
#   sh backup.sh DIR KEEP [FLAG...]
set -eu
directory=$1
keep=$2
shift 2
[ "$keep" -ge 1 ]
name=$(date -u +%Y%m%dT%H%M%SZ)
holdfast backup --to "$directory/$name" "$@"
cd "$directory"
ln -sfn "$name" latest
# The names sort by time. The new backup is kept even if the clock has been set back.
ls | grep -Ex '[0-9]{8}T[0-9]{6}Z' | grep -vx "$name" | sort -r | tail -n "+$keep" | xargs rm -rf --
