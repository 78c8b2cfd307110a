#!/bin/bash
# Prints the path of a k0s that extracts its own components, as a release does:
#   embed.sh K0S      K0S: k0s 1.36 or newer. A binary that already has components is used as it is.
# k0s reads them from a zip file that is appended to its binary. They come from LAB_BIN (components.sh), and the result is cached in LAB_DIR.
# k0s finds runc and iptables on the machines. lab.sh wraps runc, which an embedded one would bypass.
set -euo pipefail
[ $# -eq 1 ] || { sed -n 2,5p "$0"; exit 2; }
K0S=$1 CACHE=${LAB_DIR:-/tmp/mke-lab}/embedded
if python3 -m zipfile -l "$K0S" >/dev/null 2>&1; then echo "$K0S"; exit; fi

components=()
for name in etcd kube-apiserver kube-controller-manager kube-scheduler kubelet containerd containerd-shim-runc-v2; do
  [ -f "${LAB_BIN:-}/$name" ] || { echo "embed: $K0S has no components, and LAB_BIN lacks $name: run components.sh" >&2; exit 1; }
  components+=("$LAB_BIN/$name")
done
# Only the default cluster runs konnectivity.
[ ! -f "$LAB_BIN/konnectivity-server" ] || components+=("$LAB_BIN/konnectivity-server")

fingerprint() { stat -L -c '%n %s %Y' "$@" | md5sum | cut -c1-12; }

mkdir -p "$CACHE"
exec 9> "$CACHE/.lock"
flock 9
zip=$CACHE/$(fingerprint "${components[@]}").zip
if [ ! -e "$zip" ]; then
  python3 -m zipfile -c "$zip.tmp" "${components[@]}"
  mv "$zip.tmp" "$zip"
fi
result=$CACHE/k0s-$(fingerprint "$K0S" "$zip")
if [ ! -e "$result" ]; then
  cat "$K0S" "$zip" > "$result.tmp"
  chmod 755 "$result.tmp"
  mv "$result.tmp" "$result"
fi
echo "$result"
