#!/bin/sh
# Takes a backup of all shards into a new directory below DIR, points DIR/latest at it, and keeps the
# newest KEEP. Nothing is deleted unless the new backup is complete.
# FLAGs go to `holdfast backup`. With --shard among them, only that shard is saved.
#
#   sh backup.sh DIR KEEP [FLAG...]
set -eu
directory=$1
keep=$2
shift 2
[ "$keep" -ge 1 ]
name=$(date -u +%Y%m%dT%H%M%SZ)
case " $* " in *' --shard '* | *' --shard='*) ;; *) set -- --all-shards "$@" ;; esac
holdfast backup --to "$directory/$name" "$@"
cd "$directory"
ln -sfn "$name" latest
# The names sort by time. The new backup is kept even if the clock has been set back.
# shellcheck disable=SC2010 # The pattern admits no special character.
ls | grep -Ex '[0-9]{8}T[0-9]{6}Z' | grep -vx "$name" | sort -r | tail -n "+$keep" | xargs rm -rf --
# These hold the other shards of the runs in which one had failed.
# shellcheck disable=SC2010 # The pattern admits no special character.
ls | grep -Ex '[0-9]{8}T[0-9]{6}Z\.partial-[[:alnum:]]{6}' | xargs rm -rf --
