#!/usr/bin/env bash
# build.sh SOURCES NAME: builds the unchanged Dockerfile of the checkout in SOURCES, and saves the
# image as /mnt/images/NAME.tar. Only this lab has a network, from which the build gets packages.
set -euo pipefail
STORAGE=/mnt/images/podman
# shellcheck source=test/containers/lab/podman-settings.sh
source /mnt/project/test/containers/lab/podman-settings.sh
cd "$1"
base=docker.io/library/$(awk '/^FROM/ { print $2; exit }' docs/deploy/Dockerfile)
podman image exists "$base" || podman import --quiet \
  --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' \
  /mnt/images/base.tar "$base"
podman build --pull=never --network=host --format docker -f docs/deploy/Dockerfile -t "holdfast:$2" .

# Kubernetes needs an image for the process that holds the namespaces of a pod.
mkdir /run/pause
printf 'FROM holdfast:%s\nENTRYPOINT ["tini", "--", "sleep", "infinity"]\n' "$2" > /run/pause/Dockerfile
podman build --quiet --pull=never --format docker -t "pause:$2" /run/pause
archive=/mnt/images/$2.tar
rm -f "$archive.new"
podman save --quiet --multi-image-archive -o "$archive.new" "holdfast:$2" "pause:$2"
chmod 644 "$archive.new"
mv "$archive.new" "$archive"
podman image prune --force
