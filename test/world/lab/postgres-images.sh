#!/bin/bash
# Builds FILE, an uncompressed image bundle for postgres.yaml:
#   postgres-images.sh OPERATOR FILE [PROVISIONER]    OPERATOR: the manager binary of CloudNativePG, statically linked
# The bundle contains lab-cnpg:1 with that binary, and lab-postgres:15.20 with Debian's postgresql-15, which is cached in LAB_DIR.
# With PROVISIONER, the static binary of local-path-provisioner, it also contains lab-local-path:1 and lab-redis:1, which has
# Redis and SQLite. An empty OPERATOR omits the first two images.
set -euo pipefail
[ $# -ge 2 ] || { sed -n 2,6p "$0"; exit 2; }
OPERATOR=$1 OUT=$(realpath -m "$2") POSTGRES=${LAB_DIR:-/tmp/mke-lab}/image-postgres.tar
W=$(mktemp -d)
trap 'rm -rf "$W"' EXIT
mkdir -p "$W/bundle" "$(dirname "$POSTGRES")" "$(dirname "$OUT")"

# NAME TAG USER: writes the configuration of the image whose only layer is NAME.tar, and prints its entry in the manifest.
image() {
  cat > "$W/bundle/$1.json" <<EOF
{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:$(sha256sum "$W/bundle/$1.tar" | cut -d' ' -f1)"]},
 "config":{"User":"$3","Env":["PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin"]}}
EOF
  echo "{\"Config\":\"$1.json\",\"RepoTags\":[\"docker.io/library/lab-$1:$2\"],\"Layers\":[\"$1.tar\"]}"
}

IMAGES=""
if [ -n "$OPERATOR" ]; then
  if [ ! -e "$POSTGRES" ]; then
    mmdebstrap --quiet --variant=extract --include=postgresql-15,dash,coreutils,libc-bin bookworm "$W/postgres"
    # Every node unpacks the image, so omit JIT compilation, Perl and the documentation.
    rm -rf "$W"/postgres/{dev,var,usr/share/{doc,i18n,locale,man,perl*},usr/lib/*/{gconv,perl*,libperl*,libLLVM*,libz3*}}
    rm -rf "$W"/postgres/usr/lib/postgresql/15/lib/{bitcode,llvmjit*}
    echo 'postgres:x:26:26::/var/lib/postgresql:/bin/sh' > "$W/postgres/etc/passwd"
    echo 'postgres:x:26:' > "$W/postgres/etc/group"
    tar -C "$W/postgres" -cf "$W/postgres.tar" .
    mv "$W/postgres.tar" "$POSTGRES"
  fi
  cp "$POSTGRES" "$W/bundle/postgres.tar"

  install -D "$OPERATOR" "$W/cnpg/operator/manager_amd64"
  ln -s operator/manager_amd64 "$W/cnpg/manager"
  tar -C "$W/cnpg" -cf "$W/bundle/cnpg.tar" .
  IMAGES="$(image postgres 15.20 26),$(image cnpg 1 65532)"
fi
if [ -n "${3:-}" ]; then
  REDIS=$(dirname "$POSTGRES")/image-redis-sqlite.tar
  if [ ! -e "$REDIS" ]; then
    mmdebstrap --quiet --variant=extract --include=redis-server,sqlite3,dash,coreutils,hostname bookworm "$W/redis"
    rm -rf "$W"/redis/{dev,var,usr/share,usr/lib/*/{gconv,perl*}}
    tar -C "$W/redis" -cf "$W/redis.tar" .
    mv "$W/redis.tar" "$REDIS"
  fi
  cp "$REDIS" "$W/bundle/redis.tar"
  install -D "$3" "$W/local-path/usr/bin/local-path-provisioner"
  tar -C "$W/local-path" -cf "$W/bundle/local-path.tar" .
  IMAGES+=",$(image redis 1 0),$(image local-path 1 0)"
fi

echo "[${IMAGES#,}]" > "$W/bundle/manifest.json"
(cd "$W/bundle" && tar -cf "$OUT" -- *)
