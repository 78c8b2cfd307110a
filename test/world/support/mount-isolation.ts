import { installAlpineStandIns } from "./alpine-tools";

/**
 * Shell commands that isolate a new mount namespace, so that destructive host scripts can run for real. The namespace
 * gets private copies of /etc, /run, /srv, /var/lib and /var/log, and /tmp is mounted noexec.
 */
export const ISOLATE_MOUNTS = `
set -eu
mount --make-rprivate /
upper=$(mktemp -d)
mount -t tmpfs tmpfs "$upper"
mkdir "$upper/up" "$upper/work"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$upper/up,workdir=$upper/work" /etc
for directory in /run /srv /var/lib /var/log; do mount -t tmpfs tmpfs "$directory"; done
mkdir -p /etc/systemd/system /var/lib/k0s /run/fake
umount -l "$upper"
rmdir "$upper"
mount --bind /tmp /tmp
mount -o remount,bind,noexec /tmp
PATH=/run/fake:$PATH
`;

/** Shell commands that replace the system's tools with those of Alpine (`before`), and restore them (`after`). */
export const BUSYBOX_ONLY = {
    before: `
if [ ! -d /run/busybox ]; then
    mkdir /run/busybox
    cp "$(command -v busybox)" /run/busybox/busybox
    /run/busybox/busybox --install -s /run/busybox
${installAlpineStandIns("/run/busybox")}
fi
mount --bind /run/busybox /usr/sbin
mount --bind /run/busybox /usr/bin
hash -r`,
    after: `
/run/busybox/busybox umount -l /usr/bin
umount -l /usr/sbin
hash -r`,
};
