#!/bin/sh
# Functions for moving the directory of a persistent volume. They read DIRECTORY, and ID, the UID of the volume's claim.
#
# `$state` is beside the directory, and proves that the directory holds only a copy, which may be overwritten. It contains
# `reserved` during a move to this host, and `stale` after a move from this host.
#
# A listing has one line for each path, sorted, with these tab-separated fields:
#   1 path   2 type, mode, owner, time, size and link target   3 ctime and inode   4 inode, if it has several links   5 checksum
# An empty field is `-`. Tabs, newlines, backslashes and percent signs are percent-encoded. lib-blocks.sh adds lines for large files.

state=$(dirname "$DIRECTORY")/.pulumi-mke-move-$ID
tab=$(printf '\t')
# Without a time zone, `find` checks /etc/localtime for every file, which triples its time.
export TZ=UTC0

is_empty() {
    entry=$(find "$DIRECTORY/" -mindepth 1 -maxdepth 1 ! \( -name lost+found -empty \) -print -quit) && [ -z "$entry" ]
}

is_copy() {
    [ ! -e "$state/reserved" ] || return 0
    [ -e "$state/stale" ] && entry=$(find "$DIRECTORY/" -cnewer "$state/stale" -print -quit) && [ -z "$entry" ]
}

# Enters the directory, and creates `$work` for temporary files.
enter_volume() {
    work=$(mktemp -d /var/tmp/pulumi-mke-move-XXXXXX)
    buffers=$work
    trap 'rm -rf "$work" "$buffers"' EXIT
    trap 'exit 1' HUP PIPE TERM
    cd -P "$DIRECTORY" || fail "$DIRECTORY is not a directory"
}

# The script of a dropped connection may still hold the lock while it waits for input, so it is terminated.
lock_copy() {
    [ -e "$state/reserved" ] || fail "$DIRECTORY is not reserved for this move"
    exec 9>>"$state/reserved"
    if ! await_lock 9 2; then
        kill -TERM "-$(cat "$state/group")" 2>/dev/null || true
        await_lock 9 120 || fail "an earlier copy into $DIRECTORY is still running"
    fi
    cut -d ' ' -f 5 "/proc/$$/stat" >"$state/group"
}

# POSIX sh ignores a failure within a pipeline. `checked COMMAND…` records it, and `require_success` exits on it.
checked() {
    "$@" || mkdir -p "$work/failed"
}

require_success() {
    [ ! -e "$work/failed" ] || fail "cannot read all of $DIRECTORY"
}

by_path() {
    checked sort -T "$work" -t "$tab" -k 1,1
}

join_paths() {
    checked join -t "$tab" -e - "$@"
}

# Turns lines of encoded paths into NUL-terminated paths.
decode_paths() {
    tr '\n' '\000' | sed -z '/%/{s/%0A/\n/g;s/%09/\t/g;s/%5C/\\/g;s/%25/%/g}'
}

# Deletes the NUL-terminated paths on standard input. The rm of uutils 0.8 ignores --one-file-system.
delete_trees() {
    sort -z -r -u | xargs -0 -r sh -c 'find "$@" -xdev -delete' sh
}

# decode_path ENCODED: sets `path`.
decode_path() {
    path=$1
    case $1 in
    *%*) path=$(printf '%s.' "$1" | decode_paths) && path=${path%.} ;;
    esac
}

# Prints a listing without checksums. tar cannot copy sockets, and they hold no data.
list_volume() {
    checked find . -ignore_readdir_race ! -type s ! \( -path ./lost+found -empty \) -printf '%p\0%y %m %U %G %Ts ' \
        \( -type f -printf '%s' -o -printf '%l' \) -printf '\0%C@ %i\0' \
        \( ! -type d -links +1 -printf '%i\0' -o -printf '-\0' \) |
        checked sed -z '/[%\n\t\\]/{s/%/%25/g;s/\n/%0A/g;s/\t/%09/g;s/\\/%5C/g}' |
        checked tr '\000' '\n' | checked paste - - - - | by_path
}

# checksums FILE: prints the path and the checksum of each encoded path in FILE.
checksums() {
    if openssl dgst -sha256 -r </dev/null >/dev/null 2>&1; then tool='openssl dgst -sha256 -r'; else tool=sha256sum; fi
    # shellcheck disable=SC2086 # a command with arguments
    sed '/%0[A9]\|%5C\|\r/d' "$1" | decode_paths | checked xargs -0 -r $tool |
        awk '{ path = substr($0, 67); gsub(/%/, "%25", path); print path "\t" substr($0, 1, 64) }'
    # The tools differ in how they print these names.
    sed '/%0[A9]\|%5C\|\r/!d' "$1" | while IFS= read -r encoded; do
        decode_path "$encoded"
        printf '%s\t%s\n' "$encoded" "$(sha256_of "$path")"
    done
}

# add_checksums EARLIER: prints `$work/listed` with checksums. Reuses those of the listing EARLIER for unchanged inodes.
# shellcheck disable=SC2016 # awk programs
add_checksums() {
    list_blocks | by_path >"$work/entries"
    : >"$work/unknown-files"
    : >"$work/unknown-blocks"
    {
        join_paths -o 0,1.2,1.3,2.3,2.5 -a 1 "$work/entries" "$1" | block_awk '
            $2 !~ /^[f+]/ || is_large($2) { next }
            $3 == $4 { print $1, $5; next }
            { print $1 >(ENVIRON["WORK"] "/unknown-" ($2 == "+" ? "blocks" : "files")) }'
        checksums "$work/unknown-files"
        block_checksums "$work/unknown-blocks"
    } >"$work/sums"
    by_path <"$work/sums" | join_paths -o 0,1.2,1.3,1.4,2.2 -a 1 "$work/entries" -
}

# index_volume EARLIER: writes a listing with all checksums to `$work/index`.
index_volume() {
    list_volume >"$work/listed"
    add_checksums "$1" >"$work/index"
    # shellcheck disable=SC2016 # an awk program
    block_awk 'length($5) != 64 && $2 ~ /^[f+]/ && !is_large($2) { exit 1 }' "$work/index"
    require_success
}

# index_copy EARLIER: stores the listing of a copy, once the copy is on disk.
index_copy() {
    sync -f . &
    flush=$!
    index_volume "$1"
    wait "$flush"
    store "$work/index" index
}

# store FILE NAME
store() {
    cp "$1" "$state/partial"
    mv "$state/partial" "$state/$2"
}

# The two hosts take turns, so `head` cannot read beyond a message.
send_message() {
    printf '%s\n' "$(size_of "$1")"
    cat "$1"
}

receive_message() {
    read -r length || fail 'the other host has stopped'
    head -c "$length" >"$1"
    [ "$(size_of "$1")" = "$length" ] || fail 'the other host has stopped'
}
