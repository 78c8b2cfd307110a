#!/bin/bash
# Builds FILE, an uncompressed image bundle for the default cluster, with the names and tags that the binary K0S expects:
#   bundle.sh K0S[:K0S...] FILE [IMAGE...]      IMAGE: an image to omit, e.g. traefik
# Takes kube-router from KUBE_ROUTER_BINARY and the other binaries from LAB_BIN (components.sh). Layers are cached in LAB_DIR.
# The node-local load balancer is Envoy from ENVOY_BINARY, or Traefik if that is not set.
# The bundle also contains lab-tools:1, which has a shell and busybox.
set -euo pipefail
[ $# -ge 2 ] || { sed -n 2,6p "$0"; exit 2; }
IFS=: read -ra BINARIES <<< "$1"
OUT=$(realpath -m "$2") OMITTED=" ${*:3} " BASE=${LAB_DIR:-/tmp/mke-lab}/image-base.tar
: "${LAB_BIN:?directory with the components}" "${KUBE_ROUTER_BINARY:?path of a kube-router binary}"
W=$(mktemp -d)
trap 'rm -rf "$W"' EXIT
mkdir -p "$W/bundle" "$(dirname "$BASE")" "$(dirname "$OUT")"

# Reproducible, so that two bundles share their layers. CoreDNS needs its file capability.
pack() { tar -C "$1" --sort=name --mtime=@0 --xattrs --xattrs-include=security.capability --pax-option=delete=atime,delete=ctime -cf "$2" .; }

if [ ! -e "$BASE" ]; then
  mmdebstrap --quiet --variant=extract --include=iptables,ipset,conntrack,iproute2,busybox bookworm "$W/base"
  rm -rf "$W"/base/{dev,var,usr/share,usr/lib/*/gconv}
  mkdir -p "$W/base/var" "$W/base/run"
  ln -s /run "$W/base/var/run"
  for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi "$W/base/usr/sbin/$name"; done
  for name in sh true sleep cp mv rm timeout httpd wget; do ln -sf busybox "$W/base/bin/$name"; done
  pack "$W/base" "$W/base.tar"
  mv "$W/base.tar" "$BASE"
fi
cp "$BASE" "$W/bundle/base.tar"

digest() { sha256sum "$1" | cut -d' ' -f1; }
base_id=$(digest "$BASE") names=$(for k0s in "${BINARIES[@]}"; do "$k0s" airgap list-images --all; done | sort -u) manifest=()

# NAME USER ENTRYPOINT [BINARY]: the base layer, and BINARY at the path ENTRYPOINT. EXTRA_TAGS and ARGUMENTS are JSON list items.
image() {
  local name=$1 user=$2 entrypoint=$3 binary=${4:-} layers='"base.tar"' ids="\"sha256:$base_id\"" tag
  [[ $OMITTED != *" $name "* ]] || return 0
  tag=$(grep "/$name:" <<< "$names" | paste -sd, | sed 's/,/","/g')
  if [ -n "$binary" ]; then
    install -D "$binary" "$W/$name$entrypoint"
    [ "$name" != coredns ] || setcap cap_net_bind_service=+ep "$W/$name$entrypoint"
    pack "$W/$name" "$W/bundle/$name.tar"
    layers+=",\"$name.tar\"" ids+=",\"sha256:$(digest "$W/bundle/$name.tar")\""
  fi
  cat > "$W/bundle/$name.json" <<EOF
{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[$ids]},
 "config":{"User":"$user","Entrypoint":["$entrypoint"${ARGUMENTS:+,$ARGUMENTS}],"Env":["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]}}
EOF
  manifest+=("{\"Config\":\"$name.json\",\"RepoTags\":[\"$tag\"${EXTRA_TAGS:+,$EXTRA_TAGS}],\"Layers\":[$layers]}")
}

# Debian's containerd 1.6 ignores the sandbox image that k0s configures.
EXTRA_TAGS='"registry.k8s.io/pause:3.6"' ARGUMENTS='"inf"' image pause 65535 /bin/sleep
# The machines already have the CNI plugins.
EXTRA_TAGS='"docker.io/library/lab-tools:1"' image cni-node 0 /bin/true
image kube-proxy 0 /usr/local/bin/kube-proxy "$LAB_BIN/kube-proxy"
image kube-router 0 /usr/local/bin/kube-router "$KUBE_ROUTER_BINARY"
image coredns 65532 /coredns "$LAB_BIN/coredns"
image apiserver-network-proxy-agent 65532 /proxy-agent "$LAB_BIN/konnectivity-agent"
if [ -n "${ENVOY_BINARY:-}" ]; then
  image envoy-distroless 65532 /usr/local/bin/envoy "$ENVOY_BINARY"
else
  image traefik 65532 /traefik "$LAB_BIN/traefik"
fi

(IFS=,; echo "[${manifest[*]}]") > "$W/bundle/manifest.json"
(cd "$W/bundle" && tar -cf "$OUT" -- *)
