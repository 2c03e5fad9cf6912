#!/usr/bin/env bash
# base-image.sh NODE FILE: writes an archive that stands in for the Dockerfile's base image, so that
# none is pulled. It has a minimal Debian 12, the Node that is installed in NODE, and its user.
set -euo pipefail
draft=$2.draft
rm -rf --one-file-system "$draft"
trap 'rm -rf --one-file-system "$draft"' EXIT
# shellcheck disable=SC2016 # apt expands this.
sources=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Codename: bookworm')
[ -n "$sources" ] || { echo "apt has no source for Debian 12." >&2; exit 1; }
unshare --mount mmdebstrap --quiet --variant=minbase --dpkgopt='path-exclude=/usr/share/doc/*' \
  bookworm "$draft" "deb ${sources%%$'\n'*} bookworm main"
tar cf - -C "$1" bin lib | tar xf - -C "$draft/usr/local"
chroot "$draft" useradd --uid 1000 --create-home node
# npm trusts what this machine trusts, for a registry behind a proxy.
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$draft/usr/local/etc/ca.crt"
echo cafile=/usr/local/etc/ca.crt > "$draft/usr/local/etc/npmrc"
tar cf "$2.new" -C "$draft" .
mv "$2.new" "$2"
