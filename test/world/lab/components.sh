#!/bin/bash
# Builds etcd, etcdctl, containerd and the Kubernetes binaries for a k0s without embedded binaries, from their Go modules, into DIR.
#   components.sh DIR [NAME...]      NAME: etcd etcdctl kube-apiserver kube-controller-manager kube-scheduler kubelet containerd
# containerd includes its shim. It is a default from Kubernetes 1.36 on; an older k0s runs Debian's containerd.
# Optional names: openrc (Debian's packages, unpacked in DIR/openrc), openssh (from conda-forge, in DIR/openssh), and for the
# default cluster kube-proxy, konnectivity-server, konnectivity-agent, coredns and traefik (the last two from conda-forge).
# packaged-kube-apiserver takes kube-apiserver from conda-forge, whose release is older than the lab needs.
# K8S_VERSION, ETCD_VERSION, CONTAINERD_VERSION and KONNECTIVITY_VERSION select the releases. Binaries that exist in DIR are not rebuilt.
# With an empty cache on 2 cores, etcd takes 45 s, kube-apiserver 4 min, the other Kubernetes binaries 2 min, and containerd 3 min.
set -euo pipefail
[ $# -ge 1 ] || { sed -n 2,9p "$0"; exit 2; }
mkdir -p "$1"
DIR=$(cd "$1" && pwd) K8S=${K8S_VERSION:-1.37.4} ETCD=${ETCD_VERSION:-3.7.4} KONNECTIVITY=${KONNECTIVITY_VERSION:-0.37.2}
CONTAINERD=${CONTAINERD_VERSION:-2.3.8} minor=${K8S#1.}
shift
HERE=$(cd "$(dirname "$0")" && pwd)
W=$(mktemp -d)
trap 'rm -rf "$W"' EXIT
mkdir "$W/out"
export CGO_ENABLED=0 GOFLAGS=-buildvcs=false

defaults="etcd etcdctl kube-apiserver kube-controller-manager kube-scheduler kubelet"
[ "${minor%%.*}" -lt 36 ] || defaults+=" containerd"
etcd=() kube=() konnectivity=() conda=() apiserver="" containerd="" openrc="" openssh=""
for n in "${@:-$defaults}"; do
  for m in $n; do
    [ ! -e "$DIR/$m" ] || continue
    case $m in
      etcd | etcdctl) etcd+=("$m") ;;
      packaged-kube-apiserver) [ -e "$DIR/kube-apiserver" ] || apiserver=yes ;;
      kube*) kube+=("$m") ;;
      konnectivity-server | konnectivity-agent) konnectivity+=("${m#*-}") ;;
      coredns | traefik) conda+=("$m") ;;
      containerd) containerd=yes ;;
      openrc) openrc=yes ;;
      openssh) openssh=yes ;;
      *) echo "components: unknown component $m" >&2; exit 2 ;;
    esac
  done
done

# Prints a command's output only if it fails, because the go tool reports every download.
quiet() { "$@" > "$W/log" 2>&1 || { cat "$W/log" >&2; return 1; }; }

# build PACKAGE NAME [FLAGS...]: moves the binary to DIR only after the build has completed.
build() {
  local package=$1 name=$2
  shift 2
  echo "components: building $name" >&2
  go build -trimpath "$@" -o "$W/out/$name" "$package"
  mv -f "$W/out/$name" "$DIR/$name"
}

if [ ${#etcd[@]} -gt 0 ]; then
  mkdir -p "$W/etcd/cmd/etcd"
  cd "$W/etcd"
  printf 'module lab\n\ngo 1.27.0\n' > go.mod
  printf 'package main\n\nimport (\n\t"os"\n\n\t"go.etcd.io/etcd/server/v3/etcdmain"\n)\n\nfunc main() { etcdmain.Main(os.Args) }\n' > cmd/etcd/main.go
  printf '//go:build tools\n\npackage lab\n\nimport _ "go.etcd.io/etcd/etcdctl/v3"\n' > tools.go
  quiet go get "go.etcd.io/etcd/server/v3@v$ETCD" "go.etcd.io/etcd/etcdctl/v3@v$ETCD"
  quiet go mod tidy
  for n in "${etcd[@]}"; do
    case $n in
      etcd) build ./cmd/etcd etcd -ldflags '-s -w' ;;
      etcdctl) build go.etcd.io/etcd/etcdctl/v3 etcdctl -ldflags '-s -w' ;;
    esac
  done
fi

if [ ${#kube[@]} -gt 0 ]; then
  mkdir -p "$W/k8s"
  cd "$W/k8s"
  src=$(go mod download -json "k8s.io/kubernetes@v$K8S" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')
  {
    printf 'module lab\n\ngo 1.27.0\n\nrequire k8s.io/kubernetes v%s\n\nreplace (\n' "$K8S"
    sed -n 's/^\t\(k8s.io\/[a-z-]*\) => .*/\1/p' "$src/go.mod" | while read -r m; do printf '\t%s => %s v0.%s\n' "$m" "$m" "${K8S#1.}"; done
    echo ')'
  } > go.mod
  {
    printf '//go:build tools\n\npackage lab\n\nimport (\n'
    printf '\t_ "k8s.io/kubernetes/cmd/%s"\n' "${kube[@]}"
    echo ')'
  } > tools.go
  quiet go mod tidy
  V=k8s.io/component-base/version
  for n in "${kube[@]}"; do
    package=k8s.io/kubernetes/cmd/$n
    [ "$n" != kubelet ] || [ "${minor%%.*}" -lt 37 ] || package=$HERE/kubelet.go
    build "$package" "$n" -tags providerless \
      -ldflags "-s -w -X $V.gitVersion=v$K8S -X $V.gitMajor=1 -X $V.gitMinor=${minor%%.*}"
  done
fi

if [ ${#konnectivity[@]} -gt 0 ]; then
  mkdir -p "$W/konnectivity"
  cd "$W/konnectivity"
  module=sigs.k8s.io/apiserver-network-proxy
  printf 'module lab\n\ngo 1.27.0\n\nrequire %s v%s\n\nreplace %s => %s v%s\n' \
    "$module" "$KONNECTIVITY" "$module/konnectivity-client" "$module/konnectivity-client" "$KONNECTIVITY" > go.mod
  for n in "${konnectivity[@]}"; do build "$module/cmd/$n" "konnectivity-$n" -mod=mod -ldflags '-s -w'; done
fi

if [ -n "$containerd" ]; then
  mkdir -p "$W/containerd"
  cd "$W/containerd"
  module=github.com/containerd/containerd/v2
  printf 'module lab\n\ngo 1.27.0\n\nrequire %s v%s\n' "$module" "$CONTAINERD" > go.mod
  flags=(-mod=mod -ldflags "-s -w -X $module/version.Version=$CONTAINERD")
  # The shim comes first, because a later run skips both binaries if containerd exists.
  build "$module/cmd/containerd-shim-runc-v2" containerd-shim-runc-v2 -tags urfave_cli_no_docs,no_grpc "${flags[@]}"
  build "$module/cmd/containerd" containerd -tags urfave_cli_no_docs "${flags[@]}"
fi

if [ ${#conda[@]} -gt 0 ]; then
  quiet micromamba create -y -q -p "$W/conda" -c conda-forge "${conda[@]}"
  for n in "${conda[@]}"; do install -s "$W/conda/bin/$n" "$DIR/$n"; done
fi

if [ -n "$apiserver" ]; then
  quiet micromamba create -y -q -p "$W/kubernetes" -c conda-forge 'kubernetes-server>=1.34'
  install "$W/kubernetes/bin/kube-apiserver" "$DIR/kube-apiserver"
fi

if [ -n "$openrc" ]; then
  mkdir -p "$W/openrc/usr"
  cd "$W/openrc"
  # The package names of OpenRC's libraries differ between Debian releases.
  mapfile -t libraries < <(apt-cache depends openrc | sed -n 's/^ *Depends: \(lib\(rc\|einfo\)[0-9].*\)/\1/p')
  quiet apt-get download openrc "${libraries[@]}"
  for package in *.deb; do dpkg-deb -x "$package" .; done
  for directory in bin sbin lib; do
    [ ! -d "$directory" ] || cp -a "$directory" usr
  done
  mv usr "$DIR/openrc"
fi

if [ -n "$openssh" ]; then
  # OpenSSH's binaries embed their installation path, so they cannot be installed elsewhere and moved.
  quiet micromamba create -y -q -p "$DIR/openssh" -c conda-forge openssh || { rm -rf "$DIR/openssh"; exit 1; }
  # sshd requires this directory for privilege separation.
  mkdir -p /var/empty
fi
