#!/bin/bash
# Builds a Debian system with systemd, of this machine's release and from its package source.
# DIRECTORY gets disk.img, vmlinuz and initrd.img.
#
#   bash debian-image.sh DIRECTORY
set -euo pipefail
. /etc/os-release
draft=$1.draft-$$
trap 'rm -rf --one-file-system "$draft"' EXIT
mkdir -p "$draft"
sources=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $VERSION_CODENAME")
[ -n "$sources" ] || { echo "apt has no source for Debian $VERSION_CODENAME." >&2; exit 1; }
unshare --mount --propagation=private mmdebstrap --variant=essential \
  --include=systemd-sysv,dbus,udev,sudo,passwd,curl,procps,libstdc++6,tiny-initramfs,linux-image-cloud-amd64 \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --customize-hook='chroot "$1" sh -c "mktirfs -o /initrd -m no -M no --include-modules=virtio_pci,virtio_blk \$(ls /lib/modules)"' \
  "$VERSION_CODENAME" "$draft/root" "deb ${sources%%$'\n'*} $VERSION_CODENAME main"
mkdir "$draft/image"
cp "$draft"/root/boot/vmlinuz-* "$draft/image/vmlinuz"
mv "$draft/root/initrd" "$draft/image/initrd.img"
mke2fs -q -t ext4 -d "$draft/root" "$draft/image/disk.img" 6G
mv "$draft/image" "$1"
