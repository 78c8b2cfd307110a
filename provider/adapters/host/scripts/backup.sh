#!/bin/sh
# in:  K0S, DATA_DIR, DIRECTORY, NAME (what follows the time in the archive's name), KEEP (archives that stay in DIRECTORY,
#      this one included; 0 = this one is fetched and then removed), FILES (paths that k0s.yaml refers to, one a line),
#      SPARE (path of an archive that stays in addition to those),
#      BUNDLES (what to do with DATA_DIR/images: `include`, `omit`, or `copy` each to DIRECTORY/bundles/<sha256>.tar),
#      MARKER (path of the marker, which has the checksums of uploaded files),
#      NEW_BUNDLES (optional; checksums of bundles to leave out in any case, one a line),
#      MANIFEST (optional; the content of pulumi-mke/manifest.json)
# out: lines `archive <path>`, `size <bytes>`, `sha256 <hex>`, `without <path>` for each of FILES that is no file here,
#      and `bundle <sha256> <bytes> <path>` for each copy
#
# The archive is that of `k0s backup`, so `k0s restore` accepts it. The files that k0s omits are prepended under pulumi-mke/,
# which it ignores. The archive gets its final name only when complete, and the next backup removes what a killed one left. k0s's
# temporary files go into the same work directory, because they hold the cluster's keys.

umask 077
images=$DATA_DIR/images
copies=$DIRECTORY/bundles

# A work directory's name ends with the PID of its process. An archive that awaits its transfer has no process.
remove_leftovers() {
    for left in "$DIRECTORY"/.unfinished-*; do
        if [ -d "$left" ] && ! kill -0 "${left##*-}" 2>/dev/null; then rm -rf "$left"; fi
    done
    rm -f "$DIRECTORY"/.outgoing-* "$DIRECTORY"/.pulumi-mke-upload-*
}

# without_bundles COMMAND…: runs it in a mount namespace of its own, in which the images directory has only the entries that
# have a placeholder in $work/visible. `k0s backup` has no option for this, and takes its paths from the running k0s instead of
# --data-dir. No other process sees the mounts, and they end with the command. As a slave, the namespace does not keep volumes
# mounted that the host unmounts meanwhile.
without_bundles() {
    # shellcheck disable=SC2016
    unshare -m --propagation slave sh -ec '
        for kept in "$1"/* "$1"/.[!.]* "$1"/..?*; do
            [ ! -e "$kept" ] || mount -o bind "$2/${kept##*/}" "$kept"
        done
        mount -o rbind "$1" "$2"
        shift 2
        exec "$@"' sh "$work/visible" "$images" "$@"
}

is_new_bundle() {
    printf '%s\n' "${NEW_BUNDLES:-}" | grep -q -x -F "${1:-unknown}"
}

# Creates a placeholder for each entry that is not known to be one of NEW_BUNDLES.
keep_old_bundles() {
    for bundle in "$images"/* "$images"/.[!.]* "$images"/..?*; do
        if [ -d "$bundle" ]; then
            mkdir "$work/visible/${bundle##*/}" || return 1
        elif [ -e "$bundle" ]; then
            is_new_bundle "$(known_checksum "$bundle")" || touch "$work/visible/${bundle##*/}" || return 1
        fi
    done
}

# A host that cannot create the namespace gets a complete backup.
can_hide_bundles() {
    [ "$BUNDLES" != include ] || [ -n "${NEW_BUNDLES:-}" ] || return 1
    [ -n "$(ls -A "$images/" 2>/dev/null)" ] || return 1
    mkdir -p "$work/visible" && chmod "$(stat -L -c %a "$images")" "$work/visible" || return 1
    [ "$BUNDLES" != include ] || keep_old_bundles || return 1
    without_bundles true 2>/dev/null
}

# Lines `<sha256> <size> <mtime> <path>`, from the marker and from the previous backup.
known_checksums() {
    grep -s -o '"/[^"]*": *"[0-9a-f]\{64\} [0-9]* [0-9]*"' "${MARKER:-}" | sed 's/^"\(.*\)": *"\(.*\)"$/\2 \1/'
    cat "$DIRECTORY/.image-bundles" 2>/dev/null || true
}

# known_checksum FILE: prints nothing unless the file's size and time match such a line.
known_checksum() {
    known_checksums | ENTRY="$(stat -L -c '%s %Y' "$1") $1" awk 'substr($0, 66) == ENVIRON["ENTRY"] { sum = $1 } END { print sum }'
}

# Lists the omitted bundles in the same format. A copy of the list stays on the host, so a bundle is hashed at most once.
record_bundles() {
    record=$work/tree/pulumi-mke/image-bundles
    find "$images/" ! -type d | sort | while IFS= read -r bundle; do
        [ -f "$bundle" ] || continue
        entry="$(stat -L -c '%s %Y' "$bundle") $bundle"
        sum=$(known_checksum "$bundle")
        [ -n "$sum" ] || sum=$(sha256_of "$bundle")
        is_new_bundle "$sum" || printf '%s %s\n' "$sum" "$entry"
    done >"$record"
    cp "$record" "$work/image-bundles"
    mv "$work/image-bundles" "$DIRECTORY/.image-bundles"
}

# Prints the recorded bundles that have no intact copy yet. An earlier attempt of the upgrade may have made one.
uncopied_bundles() {
    while read -r sum _ _ bundle; do
        [ ! -f "$copies/$sum.tar" ] || [ "$(sha256_of "$copies/$sum.tar")" != "$sum" ] || continue
        printf '%s %s\n' "$sum" "$bundle"
    done <"$record"
}

# Copying takes a fraction of the time of compressing. A hard link would share a later overwrite of the bundle.
copy_bundles() {
    while read -r sum bundle; do
        mkdir -p "$copies"
        cat "$bundle" >"$work/bundle"
        sync_paths "$work/bundle"
        mv -f "$work/bundle" "$copies/$sum.tar"
        sync_name "$copies/$sum.tar"
    done <"$work/uncopied"
    while read -r sum size _; do printf 'bundle %s %s %s\n' "$sum" "$size" "$copies/$sum.tar"; done <"$record"
}

# What the snapshot, the archive, its compressed form and the copies may take together, in KiB.
space_needed() {
    database=$(stat -c %s "$DATA_DIR/etcd/member/snap/db" 2>/dev/null) || database=0
    set --
    for part in pki manifests images helmhome; do
        [ "$part" != images ] || [ "$BUNDLES" = include ] || continue
        [ ! -d "$DATA_DIR/$part" ] || set -- "$@" "$DATA_DIR/$part"
    done
    [ "$BUNDLES" != copy ] || while read -r _ bundle; do set -- "$@" "$bundle"; done <"$work/uncopied"
    rest=0
    [ $# -eq 0 ] || rest=$(du -skH "$@" | awk '{ sum += $1 } END { print sum }')
    printf '%s' $((database * 2 / 1024 + rest + 16384))
}

require_space() {
    needed=$(space_needed)
    free=$(df -Pk "$DIRECTORY" | awk 'NR == 2 { print $4 }')
    [ "$free" -ge "$needed" ] ||
        fail "$DIRECTORY has $((free / 1024)) MiB of free space, and a backup may need $((needed / 1024)) MiB"
}

# k0s may have been started with a differently named file, but a restore expects k0s.yaml.
take_configuration() {
    config=$(sed -n 's/^ *StartupConfigPath: *//p' /run/k0s/k0s.yaml 2>/dev/null | head -n 1)
    [ -n "$config" ] || return 0
    [ -f "$config" ] ||
        fail "there is no $config, and \`k0s backup\` needs it; if k0s runs on defaults, \`k0s config create\` prints them"
    case $config in
    */k0s.yaml) ;;
    *) cp -p "$config" "$work/tree/k0s.yaml" ;;
    esac
}

take_unit() {
    unit=$(unit_file k0scontroller)
    [ ! -f "$unit" ] || cp -p "$unit" "$work/tree/pulumi-mke/"
}

# mirror DIRECTORY: recreates it in the tree with its owner and mode, so that unpacking changes neither.
mirror() {
    [ ! -d "$work/tree/pulumi-mke/files$1" ] || return 0
    mirror "$(dirname "$1")"
    mkdir "$work/tree/pulumi-mke/files$1"
    chown "$(stat -L -c %u:%g "$1")" "$work/tree/pulumi-mke/files$1"
    chmod "$(stat -L -c %a "$1")" "$work/tree/pulumi-mke/files$1"
}

take_files() {
    printf '%s\n' "$FILES" | while IFS= read -r file; do
        [ -n "$file" ] || continue
        case $file in
        */../* | */.. | */./* | *//*) printf 'without %s\n' "$file" ;;
        *)
            if [ -f "$file" ]; then
                mirror "$(dirname "$file")"
                cp -p "$file" "$work/tree/pulumi-mke/files$file"
            else
                printf 'without %s\n' "$file"
            fi
            ;;
        esac
    done
}

# Packs the tree without tar's end-of-archive blocks, so that k0s's archive can be appended.
pack_tree() {
    cd "$work/tree" || exit 1
    # Count the 512-byte blocks: a header for each entry, two more for a long name, and the content.
    longest=100
    ! tar --version 2>&1 | grep -q -i busybox || longest=99
    blocks=$(find -- * -exec stat -c '%s %F/%n' {} + | awk -v longest="$longest" '
        { directory = $2 ~ /^directory/; name = $0; sub(/^[^\/]*\//, "", name)
          blocks += 1 + (length(name) + directory > longest ? 2 : 0) + (directory ? 0 : int(($1 + 511) / 512)) }
        END { print blocks }')
    tar -cf "$work/tree.tar" -- *
    cd /
    [ "$(tail -c +$((blocks * 512 + 1)) "$work/tree.tar" | tr -d '\0' | wc -c)" -eq 0 ] ||
        fail 'tar wrote something unexpected'
    head -c $((blocks * 512)) "$work/tree.tar" | gzip -c >"$work/archive"
}

run_k0s() {
    code=0
    set -- env TMPDIR="$work" "$K0S" backup --data-dir="$DATA_DIR" --save-path=-
    [ -z "$hides_bundles" ] || set -- without_bundles "$@"
    "$@" >>"$work/archive" 2>"$work/log" || code=$?
    [ "$code" -eq 0 ] && return 0
    tail -n 12 "$work/log" >&2
    exit "$code"
}

require_whole() {
    # One pass, because image bundles take long. tar may stop before gzip has reached its checksum.
    { gzip -dc "$work/archive" && : >"$work/intact"; } | { tar -tf - >"$work/list" && : >"$work/readable"; cat >/dev/null; } || true
    [ -e "$work/intact" ] || fail 'the archive is damaged; is the disk full?'
    [ -e "$work/readable" ] || fail 'the archive cannot be read'
    for part in k0s.yaml etcd-snapshot.db pki/ca.key pulumi-mke/; do
        grep -q -x "$part" "$work/list" || fail "the archive lacks $part"
    done
}

# Deletes the oldest of pulumi-mke's archives, which are recognised and ordered by name.
remove_old() {
    for old in "$DIRECTORY"/*; do
        [ "$old" != "$final" ] || continue
        printf '%s\n' "${old##*/}"
    done | grep -E '^[0-9]{8}T[0-9]{6}Z-.+-(before|after)-(add|remove|reboot)\.tar\.gz$' | sort -r | tail -n "+$KEEP" |
        while IFS= read -r old; do [ "$DIRECTORY/$old" = "${SPARE:-}" ] || rm -f "$DIRECTORY/$old"; done
}

for program in tar gzip awk; do
    have "$program" || fail "$program is not installed on the host"
done
mkdir -p "$DIRECTORY"
chmod 0700 "$DIRECTORY"
remove_leftovers
work=$DIRECTORY/.unfinished-$$
trap 'rm -rf "$work"' EXIT
trap 'exit 143' HUP INT TERM
hides_bundles=yes
can_hide_bundles || hides_bundles='' BUNDLES=include
mkdir -p "$work/tree/pulumi-mke/files"
[ "$BUNDLES" = include ] || record_bundles
[ "$BUNDLES" != copy ] || uncopied_bundles >"$work/uncopied"
require_space
[ -z "${MANIFEST:-}" ] || printf '%s\n' "$MANIFEST" >"$work/tree/pulumi-mke/manifest.json"
take_configuration
take_unit
take_files
pack_tree
run_k0s
require_whole
[ "$BUNDLES" != copy ] || copy_bundles
if [ "$KEEP" -eq 0 ]; then
    final=$DIRECTORY/.outgoing-$$
else
    final=$DIRECTORY/$(date -u +%Y%m%dT%H%M%SZ)-$NAME.tar.gz
    [ ! -e "$final" ] || fail "$final exists already"
fi
chmod 0600 "$work/archive"
sync_paths "$work/archive"
mv "$work/archive" "$final"
sync_name "$final"
[ "$KEEP" -eq 0 ] || remove_old
printf 'archive %s\nsize %s\nsha256 %s\n' "$final" "$(size_of "$final")" "$(sha256_of "$final")"
