#!/bin/bash
# Manages test machines on a Linux host, as root. Each machine has its own systemd, sshd, network address and disk. All have one /mnt/shared.
#   lab.sh base                 build the shared root file system (once, about 40 s)
#   lab.sh network              create the network and the shared root file system, without a machine
#   lab.sh up NAME ADDRESS      create a machine, or power it on after "kill", e.g. up c1 10.77.0.11 (2-5 s)
#   lab.sh up NAME ADDRESS CMD  the same, after running a shell command in the machine's file system
#   lab.sh ssh ADDRESS CMD...   run a command on a machine as root
#   lab.sh key                  print the path of the private key that root and the sudo user "lab" accept
#   lab.sh hostkey NAME         print a machine's SSH host key ("ssh-ed25519 AAAA...")
#   lab.sh kill NAME            power a machine off and keep its disk
#   lab.sh cut NAME [PORT]      drop a machine's packets to that TCP port in both directions, or all its packets
#   lab.sh reconnect NAME       undo "cut"
#   lab.sh down [NAME]          stop and delete one machine, or all machines and the network
# All files are in LAB_DIR (default /tmp/mke-lab). The binaries in LAB_BIN (etcd, kube-apiserver, kubelet and others,
# see components.sh) appear in each machine's /usr/local/bin, where a k0s without embedded binaries finds them.
# To run several labs concurrently, give each its own LAB_DIR, LAB_BRIDGE, LAB_GATEWAY (a /24) and machine names.
# Requires Go and the Debian packages systemd-container, mmdebstrap, openssh-client, openssh-server and iproute2.
set -euo pipefail
LAB_DIR=${LAB_DIR:-/tmp/mke-lab} LAB_BIN=${LAB_BIN:-} BRIDGE=${LAB_BRIDGE:-mkelab0} GATEWAY=${LAB_GATEWAY:-10.77.0.1}
CGROUPS="cpu cpuacct cpuset memory devices freezer blkio pids"

# Runs a command under a lock, so that only one process at a time prepares shared files.
locked() { mkdir -p "$LAB_DIR"; (flock 9; "$@" 9>&-) 9> "$LAB_DIR/.lock"; }

base() {
  local b=$LAB_DIR/base
  if [ -e "$b/.done" ]; then return; fi
  rm -rf "$b"
  [ -e "$LAB_DIR/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$LAB_DIR/key"
  mmdebstrap --quiet --variant=minbase --include=systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,iptables,kmod,ca-certificates,curl,procps,util-linux,conntrack,runc,containerd,containernetworking-plugins \
    bookworm "$b" >&2
  mkdir -p "$b/root/.ssh" "$b/opt/cni" "$b/etc/cni/net.d"
  cp "$LAB_DIR/key.pub" "$b/root/.ssh/authorized_keys"
  chroot "$b" useradd -m -s /bin/bash lab
  install -d -o "$(stat -c %u "$b/home/lab")" -g "$(stat -c %g "$b/home/lab")" -m 700 "$b/home/lab/.ssh"
  install -o "$(stat -c %u "$b/home/lab")" -g "$(stat -c %g "$b/home/lab")" -m 600 "$LAB_DIR/key.pub" "$b/home/lab/.ssh/authorized_keys"
  echo 'lab ALL=(ALL) NOPASSWD:ALL' > "$b/etc/sudoers.d/lab"; chmod 440 "$b/etc/sudoers.d/lab"
  ln -sfn /usr/lib/cni "$b/opt/cni/bin"
  cat > "$b/etc/cni/net.d/10-lab.conflist" <<'EOF'
{"cniVersion":"0.4.0","name":"lab","plugins":[{"type":"bridge","bridge":"cni0","isDefaultGateway":true,"ipam":{"type":"host-local","ranges":[[{"subnet":"10.244.0.0/24"}]]}}]}
EOF
  # Without CAP_SYS_RESOURCE a container's oom_score_adj cannot be lowered, and runc refuses every pod.
  cat > "$b/usr/local/sbin/runc" <<'EOF'
#!/bin/sh
b=; p=; for a; do [ "$p" = --bundle ] && b=$a; case $a in --bundle=*) b=${a#*=};; esac; p=$a; done
[ -z "$b" ] || [ ! -f "$b/config.json" ] || sed -i 's/"oomScoreAdj":-[0-9]*/"oomScoreAdj":0/' "$b/config.json"
exec /usr/sbin/runc "$@"
EOF
  chmod +x "$b/usr/local/sbin/runc"
  cat > "$b/etc/systemd/system/lab-mounts.service" <<EOF
[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'for c in $CGROUPS; do mount -o remount,bind,rw /sys/fs/cgroup/\$\$c; done; mount -o remount,bind,rw /proc/sys; mount --make-rshared /; true'
RemainAfterExit=yes
[Install]
WantedBy=sysinit.target
EOF
  systemctl --root="$b" -q enable lab-mounts systemd-networkd ssh
  systemctl --root="$b" -q disable containerd
  systemctl --root="$b" -q mask systemd-timesyncd
  touch "$b/.done"
}

bridge() {
  if ip link show "$BRIDGE" >/dev/null 2>&1; then return; fi
  ip link add "$BRIDGE" type bridge
  ip addr add "$GATEWAY/24" dev "$BRIDGE"
  ip link set "$BRIDGE" up
}

# Prints the path of the read-only layer with the binaries, which all machines share. A change in LAB_BIN creates a new layer.
binaries_layer() {
  local layer
  layer=$LAB_DIR/programs-$(cd "$LAB_BIN" && stat -L -c '%n %s %Y' ./* | md5sum | cut -c1-12)
  if [ ! -d "$layer" ]; then
    rm -rf "$layer.tmp"
    mkdir -p "$layer.tmp/usr/local/bin"
    find -L "$LAB_BIN" -maxdepth 1 -type f -exec cp -Lt "$layer.tmp/usr/local/bin" {} +
    chmod 755 "$layer.tmp"/usr/local/bin/*
    mv "$layer.tmp" "$layer"
  fi
  echo "$layer"
}

# A node must be able to start a pod, and the lab has no registry. This service supplies the pause image to a k0s without bundles.
pause_image() {
  [ -e "$LAB_DIR/pause.tar" ] || { bash "$(dirname "$0")/image.sh" "$LAB_DIR/pause.tmp" >&2; mv "$LAB_DIR/pause.tmp" "$LAB_DIR/pause.tar"; }
  install -D -m 644 "$LAB_DIR/pause.tar" "$1/usr/local/share/lab/pause.tar"
  cat > "$1/usr/local/share/lab/import" <<'EOF'
socket=/run/k0s/containerd.sock imported=
while sleep 1; do
  [ -S $socket ] && [ -z "$(ls /var/lib/k0s/images 2>/dev/null)" ] || continue
  started=$(stat -c %y $socket)
  [ "$started" = "$imported" ] || { ctr -a $socket -n k8s.io images import /usr/local/share/lab/pause.tar && imported=$started; }
done
EOF
  printf '[Service]\nExecStart=/bin/sh /usr/local/share/lab/import\n[Install]\nWantedBy=multi-user.target\n' > "$1/etc/systemd/system/lab-image.service"
  systemctl --root="$1" -q enable lab-image
}

# The machines have no udev to give bridges a fixed MAC address, so a bridge that loses its last port has none.
# Debian's CNI plugin then fails every new pod with "could not set bridge's mac". This service assigns an address.
bridge_address() {
  cat > "$1/usr/local/share/lab/bridges" <<'EOF'
ip -o monitor link | while read -r _ name details; do
  case "$name $details" in
    kube-bridge:*'ether 00:00:00:00:00:00'* | cni0:*'ether 00:00:00:00:00:00'*) ip link set "${name%:}" address 02:00:00:00:00:01 ;;
  esac
done
EOF
  printf '[Service]\nExecStart=/bin/sh /usr/local/share/lab/bridges\nRestart=always\n[Install]\nWantedBy=multi-user.target\n' > "$1/etc/systemd/system/lab-bridges.service"
  systemctl --root="$1" -q enable lab-bridges
}

# Without kube-router, machine x.x.x.N gets the pod range 10.245.N.0/24 and static routes to the other machines' ranges.
pod_network() {
  local n config=$1/etc/cni/net.d/10-lab.conflist
  [ ! -e "$config" ] || sed -i "s/10\.244\.0\.0/10.245.${2##*.}.0/" "$config"
  for n in $(seq 11 254); do
    [ "$n" = "${2##*.}" ] || printf '[Route]\nDestination=10.245.%s.0/24\nGateway=%s.%s\n' "$n" "${2%.*}" "$n"
  done >> "$1/etc/systemd/network/10-host0.network"
}

# Checks the process name too, because the PID may have been reused.
running() { [ -s "$LAB_DIR/hosts/$1/pid" ] && [ "$(cat "/proc/$(cat "$LAB_DIR/hosts/$1/pid")/comm" 2>/dev/null)" = systemd-nspawn ]; }

up() {
  local name=$1 addr=$2 setup=$3 h=$LAB_DIR/hosts/$1 lower=$LAB_DIR/base
  if running "$name"; then echo "$name is already running" >&2; return 1; fi
  locked base
  locked bridge
  [ -z "$LAB_BIN" ] || lower=$(locked binaries_layer):$lower
  mkdir -p "$h"/{upper,work,root,data} "$LAB_DIR/shared"
  mountpoint -q "$h/root" || mount -t overlay overlay -o "lowerdir=$lower,upperdir=$h/upper,workdir=$h/work" "$h/root"
  printf '[Match]\nName=host0\n[Network]\nAddress=%s/24\nGateway=%s\nLinkLocalAddressing=no\n' "$addr" "$GATEWAY" > "$h/root/etc/systemd/network/10-host0.network"
  pod_network "$h/root" "$addr"
  echo "$name" > "$h/root/etc/hostname"
  printf '127.0.0.1 localhost\n%s %s\n' "$addr" "$name" > "$h/root/etc/hosts"
  [ -s "$h/root/etc/machine-id" ] || systemd-machine-id-setup --root="$h/root" >/dev/null 2>&1
  [ -e "$h/root/etc/ssh/.lab" ] || { rm -f "$h"/root/etc/ssh/ssh_host_*; ssh-keygen -A -f "$h/root" >/dev/null; touch "$h/root/etc/ssh/.lab"; }
  mkdir -p "$h/root/var/lib/k0s"
  locked pause_image "$h/root"
  bridge_address "$h/root"
  [ -z "$setup" ] || chroot "$h/root" sh -ec "$setup"
  # The kernel may not yet have removed the interface of an earlier machine with this name.
  ip link del "vb-$name" 2>/dev/null || true
  ( for c in $CGROUPS; do
      d=/sys/fs/cgroup/$c/mkelab-$name
      [ -d "/sys/fs/cgroup/$c" ] || continue
      mkdir -p "$d"
      [ "$c" != cpuset ] || { cat /sys/fs/cgroup/cpuset/cpuset.cpus > "$d/cpuset.cpus"; cat /sys/fs/cgroup/cpuset/cpuset.mems > "$d/cpuset.mems"; }
      echo "$BASHPID" > "$d/cgroup.procs"
    done
    exec setsid systemd-nspawn -q -M "$name" -D "$h/root" --boot --register=no --keep-unit --network-bridge="$BRIDGE" --hostname="$name" \
      --bind="$h/data:/var/lib/k0s" --bind="$LAB_DIR/shared:/mnt/shared" --bind=/dev/kmsg --capability=all --system-call-filter='@mount @privileged @keyring bpf perf_event_open' \
      >"$h/console.log" 2>&1 </dev/null ) &
  echo $! > "$h/pid"
  for _ in $(seq 100); do
    shell "$addr" true 2>/dev/null && return
    kill -0 "$(cat "$h/pid")" 2>/dev/null || break
    sleep 0.2
  done
  echo "$name did not come up; see $h/console.log" >&2
  return 1
}

shell() {
  local addr=$1
  shift
  ssh -i "$LAB_DIR/key" -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -o ConnectTimeout=2 "root@$addr" "$@"
}

power_off() {
  local p
  running "$1" || return 0
  p=$(cat "$LAB_DIR/hosts/$1/pid")
  pkill -KILL -P "$p" || true
  kill -KILL "$p" 2>/dev/null || true
  rm -f "$LAB_DIR/hosts/$1/pid"
}

# Runs a command in the machine's network namespace, which works even if SSH is blocked.
in_netns() {
  local leader
  leader=$(pgrep -P "$(cat "$LAB_DIR/hosts/$1/pid")" | head -n 1)
  nsenter -t "$leader" -n "${@:2}"
}

cut_off() {
  if in_netns "$1" iptables -N lab-cut 2>/dev/null; then
    in_netns "$1" iptables -I INPUT -i host0 -j lab-cut
    in_netns "$1" iptables -I OUTPUT -o host0 -j lab-cut
  fi
  if [ $# -gt 1 ]; then in_netns "$1" iptables -A lab-cut -p tcp --dport "$2" -j DROP; else in_netns "$1" iptables -A lab-cut -j DROP; fi
}

# Removes the machine's cgroups, children first. It retries because killed processes take a moment to exit.
drop_cgroups() {
  local c d left=50
  for c in $CGROUPS; do
    d=/sys/fs/cgroup/$c/mkelab-$1
    while [ -d "$d" ] && ! find "$d" -depth -type d -exec rmdir {} + 2>/dev/null && [ $((left -= 1)) -gt 0 ]; do sleep 0.1; done
  done
}

down() {
  local n h left
  for n in ${1:-$(ls "$LAB_DIR/hosts" 2>/dev/null || true)}; do
    h=$LAB_DIR/hosts/$n
    [ -d "$h" ] || continue
    power_off "$n"
    left=50
    while ! umount -R "$h/root" 2>/dev/null && mountpoint -q "$h/root" && [ $((left -= 1)) -gt 0 ]; do sleep 0.1; done
    umount -R -l "$h/root" 2>/dev/null || true
    rm -rf "$h"
    drop_cgroups "$n"
  done
  [ $# -eq 0 ] || return 0
  rm -rf "$LAB_DIR/shared"
  bash "$(dirname "$0")/vm.sh" down
  ip link del "$BRIDGE" 2>/dev/null || true
}

case ${1:-} in
  base) locked base ;;
  network) locked base; locked bridge ;;
  up) up "$2" "$3" "${4:-}" ;;
  ssh) shift; shell "$@" ;;
  key) echo "$LAB_DIR/key" ;;
  hostkey) cut -d' ' -f1,2 "$LAB_DIR/hosts/$2/root/etc/ssh/ssh_host_ed25519_key.pub" ;;
  kill) power_off "$2" ;;
  cut) shift; cut_off "$@" ;;
  reconnect) in_netns "$2" iptables -F lab-cut ;;
  down) shift; down "$@" ;;
  *) sed -n 2,17p "$0"; exit 2 ;;
esac
