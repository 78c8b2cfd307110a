#!/bin/bash
# Manages machines with their own kernel on the lab's network, under QEMU's software emulation: cgroup v2, AppArmor, disks and reboots.
#   vm.sh base                  build the shared disk image (once)
#   vm.sh up NAME ADDRESS       create a machine, which has an empty second disk, /dev/vdb
#   vm.sh down                  stop and delete all machines; "lab.sh down" does this too
# Run "lab.sh network" first. "lab.sh ssh" reaches the machines. LAB_DIR, LAB_BRIDGE and LAB_GATEWAY are those of lab.sh.
# Requires the Debian packages qemu-system-x86, qemu-utils, mmdebstrap and e2fsprogs.
set -euo pipefail
shopt -s nullglob
HERE=$(dirname "$(realpath "$0")") LAB_DIR=${LAB_DIR:-/tmp/mke-lab} BRIDGE=${LAB_BRIDGE:-mkelab0} GATEWAY=${LAB_GATEWAY:-10.77.0.1}
DIR=$LAB_DIR/vm

base() {
  local root=$DIR/root
  [ ! -e "$DIR/base.img" ] || return 0
  rm -rf "$root"
  mkdir -p "$DIR"
  mmdebstrap --quiet --variant=minbase bookworm "$root" >&2 \
    --include=systemd,systemd-sysv,systemd-resolved,udev,dbus,openssh-server,iproute2,iptables,kmod,ca-certificates,procps,util-linux,e2fsprogs,apparmor,runc,containernetworking-plugins,linux-image-cloud-amd64,initramfs-tools
  install -D -m 600 "$LAB_DIR/key.pub" "$root/root/.ssh/authorized_keys"
  mkdir -p "$root/opt/cni" "$root/etc/cni/net.d" "$root/usr/local/share/lab"
  ln -sfn /usr/lib/cni "$root/opt/cni/bin"
  rm -f "$root"/etc/ssh/ssh_host_* "$root/etc/hostname" "$root/var/lib/dbus/machine-id"
  : > "$root/etc/machine-id"
  printf '[Resolve]\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n' > "$root/etc/systemd/resolved.conf"
  first_boot "$root"
  pod_image "$root"
  systemctl --root="$root" -q enable first-boot lab-image systemd-networkd ssh
  systemctl --root="$root" -q mask apt-daily.timer apt-daily-upgrade.timer
  cp "$root"/boot/vmlinuz-* "$DIR/kernel"
  cp "$root"/boot/initrd.img-* "$DIR/initrd"
  rm -f "$DIR/base.tmp"
  mkfs.ext4 -q -d "$root" "$DIR/base.tmp" 40G >&2
  mv "$DIR/base.tmp" "$DIR/base.img"
  rm -rf "$root"
}

# The kernel's command line has the name and the address. As in lab.sh, machine x.x.x.N gets the pod range 10.245.N.0/24.
first_boot() {
  cat > "$1/usr/local/share/lab/first-boot" <<'EOT'
for word in $(cat /proc/cmdline); do case $word in lab.*) export "${word#lab.}" ;; esac; done
echo "$name" | tee /etc/hostname > /proc/sys/kernel/hostname
printf '127.0.0.1 localhost\n%s %s\n' "$address" "$name" > /etc/hosts
{
  printf '[Match]\nName=en*\n[Network]\nAddress=%s/24\nGateway=%s\nDNS=%s\nLinkLocalAddressing=no\n' "$address" "$gateway" "$gateway"
  for n in $(seq 11 24); do printf '[Route]\nDestination=10.245.%s.0/24\nGateway=%s.%s\n' "$n" "${address%.*}" "$n"; done
} > /etc/systemd/network/10-lab.network
cat > /etc/cni/net.d/10-lab.conflist <<END
{"cniVersion":"0.4.0","name":"lab","plugins":[{"type":"bridge","bridge":"cni0","isDefaultGateway":true,"ipam":{"type":"host-local","ranges":[[{"subnet":"10.245.${address##*.}.0/24"}]]}}]}
END
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
sync
EOT
  cat > "$1/etc/systemd/system/first-boot.service" <<'EOT'
[Unit]
DefaultDependencies=no
Before=systemd-networkd.service ssh.service
ConditionPathExists=!/etc/hostname
[Service]
Type=oneshot
ExecStart=/bin/sh /usr/local/share/lab/first-boot
[Install]
WantedBy=sysinit.target
EOT
}

# The lab has no registry, so this service imports the small image of image.sh when containerd first runs.
pod_image() {
  bash "$HERE/image.sh" "$1/usr/local/share/lab/image.tar" >&2
  cat > "$1/etc/systemd/system/lab-image.service" <<'EOT'
[Unit]
ConditionPathExists=/usr/local/share/lab/image.tar
[Service]
WorkingDirectory=/usr/local/share/lab
ExecStart=/bin/sh -c 'until [ -S /run/k0s/containerd.sock ] && k0s ctr images import image.tar; do sleep 2; done; rm image.tar'
[Install]
WantedBy=multi-user.target
EOT
}

up() {
  local name=$1 address=$2 h=$DIR/hosts/$1 namespace=vm-$1
  base
  mkdir -p "$DIR/hosts"
  mkdir "$h"
  qemu-img create -q -f qcow2 -F raw -b "$DIR/base.img" "$h/root.qcow2"
  qemu-img create -q -f qcow2 "$h/data.qcow2" 30G
  ip netns add "$namespace"
  ip link add "$namespace" master "$BRIDGE" up type veth peer name out netns "$namespace"
  ip -n "$namespace" -batch - <<< $'link add br0 up type bridge\ntuntap add tap0 mode tap\nlink set tap0 master br0 up\nlink set out master br0 up'
  ip netns exec "$namespace" qemu-system-x86_64 -accel tcg -cpu Nehalem -m 3072 -nodefaults -display none -daemonize -pidfile "$h/pid" \
    -serial "file:$h/console.log" -kernel "$DIR/kernel" -initrd "$DIR/initrd" -device virtio-rng-pci \
    -append "root=/dev/vda rw console=ttyS0 quiet mitigations=off lab.name=$name lab.address=$address lab.gateway=$GATEWAY" \
    -drive "file=$h/root.qcow2,if=virtio" -drive "file=$h/data.qcow2,if=virtio" \
    -netdev tap,id=net,ifname=tap0,script=no,downscript=no -device "virtio-net-pci,netdev=net,mac=$(printf '52:54:00:00:00:%02x' "${address##*.}")"
  local end=$((SECONDS + 300))
  until bash "$HERE/lab.sh" ssh "$address" true 2>/dev/null; do
    [ "$SECONDS" -lt "$end" ] || { echo "$name did not come up; the end of its console:" >&2; tail "$h/console.log" >&2; return 1; }
    sleep 2
  done
}

down() {
  local h pid
  for h in "$DIR"/hosts/*; do
    pid=$(cat "$h/pid" 2>/dev/null || true)
    # Checks the command line too, because the PID may have been reused.
    if [ -n "$pid" ] && grep -qsF "$h/pid" "/proc/$pid/cmdline"; then kill -KILL "$pid"; fi
    ip link del "vm-${h##*/}" 2>/dev/null || true
    ip netns del "vm-${h##*/}" 2>/dev/null || true
    rm -rf "$h"
  done
}

case ${1:-} in
  base) base ;;
  up) up "$2" "$3" ;;
  down) down ;;
  *) sed -n 2,7p "$0"; exit 2 ;;
esac
