#!/usr/bin/env bash
# A lab in which `docker` is Docker's client with Compose, and podman is the engine. It has the
# image holdfast:local, and ends when its input does.
set -euo pipefail
STORAGE=/var/lib/containers/storage
# shellcheck source=test/containers/lab/podman-settings.sh
source /mnt/project/test/containers/lab/podman-settings.sh
export DOCKER_HOST=unix:///run/lab-podman.sock DOCKER_CONFIG=/run/docker
podman load --quiet -i /mnt/images/local.tar
podman tag localhost/holdfast:local docker.io/library/holdfast:local
mkdir -p "$DOCKER_CONFIG/cli-plugins"
ln -s /mnt/tools/bin/docker-compose "$DOCKER_CONFIG/cli-plugins"
podman system service --time 0 "$DOCKER_HOST" &> podman.log &
until docker version &> /dev/null; do sleep 0.5; done
export -p > shell
echo 'the lab is ready'
cat > /dev/null
