#!/bin/sh
# Functions with which volume-receive.sh updates large files in place.
# shellcheck disable=SC2154,SC2016 # the other libraries set variables; awk programs

# patch_files FILE: updates the encoded paths in FILE, and writes those that it could update to `$work/patched`.
patch_files() {
    : >"$work/patched"
    [ -s "$1" ] || return 0
    request details "$1"
    receive_message "$work/details"
    # tar cannot change the attributes of an existing file.
    while IFS=$tab read -r encoded attributes modified; do
        [ "$attributes" != "$(attributes_checksum)" ] || printf '%s\t%s\n' "$encoded" "$modified"
    done <"$work/details" >"$work/times"
    cut -f 1 "$work/times" >"$work/patched"
    compare_blocks
    list_inodes >"$work/before"
    write_blocks
    join_paths -o 0,1.2,2.2 "$work/times" "$work/source" >"$work/metadata"
    while IFS=$tab read -r encoded modified metadata; do
        decode_path "$encoded"
        # shellcheck disable=SC2086 # type, mode, user, group, time and size
        set -- $metadata
        truncate -s "$6" "$path"
        chown "+$3:+$4" "$path"
        chmod "$2" "$path"
        touch -m -d "$modified" "$path"
    done <"$work/metadata"
    [ "$PASS" = live ] || keep_checksums
}

# Lists the blocks that differ in `$work/changed`, or in `$work/zeroed` if they have only zeros.
compare_blocks() {
    if [ "$PASS" = live ]; then
        request checksums "$work/patched"
        join_paths "$work/patched" "$work/index" >"$work/listed"
        add_checksums "$state/index" >"$work/ours"
        receive_message "$work/theirs"
        set -- "$work/theirs" "$work/ours"
    else
        set -- "$work/source" "$work/index"
    fi
    touch "$work/changed" "$work/zeroed"
    # Fields: 2 and 3 the source's type and checksum, 4 the copy's checksum.
    without_zeros "$2" | join_paths -o 0,1.2,1.5,2.5 -a 1 -a 2 "$1" - | block_awk '
        NF == 1 { patched[$1]; next }
        split($1, key, "%B") == 2 && key[1] in patched {
            if ($2 == "-") print $1 >(ENVIRON["WORK"] "/zeroed")
            else if ($3 != "-" && $3 "" != $4 "") print $1 >(ENVIRON["WORK"] "/changed")
        }' "$work/patched" -
    require_success
}

write_blocks() {
    to_batches <"$work/zeroed" >"$work/batches"
    while next_batch; do
        for range in $ranges; do
            fallocate -p -o $((${range%:*} * block_bytes)) -l $((${range#*:} * block_bytes)) "$path" 2>/dev/null ||
                write_range "$range" </dev/zero
        done
    done 3<"$work/batches"
    to_batches <"$work/changed" >"$work/batches"
    request blocks "$work/batches"
    while next_batch; do
        for range in $ranges; do write_range "$range"; done
        # dd takes the end of its input for success.
        read -r _ || fail 'the other host has stopped'
    done 3<"$work/batches"
}

# Prints the path, and the ctime and inode, of each patched file.
# shellcheck disable=SC2094 # only reads the file
list_inodes() {
    decode_paths <"$work/patched" | checked xargs -0 -r sh -c 'find "$@" -printf "%C@ %i\n"' sh | paste "$work/patched" -
}

# Gives the blocks that were not written their file's new ctime in `$work/index`, so that only the others are read again.
keep_checksums() {
    list_inodes | join_paths "$work/before" - >"$work/inodes"
    cat "$work/changed" "$work/zeroed" | by_path | join_paths -v 2 - "$work/index" | block_awk '
        NF == 3 { before[$1] = $2; after[$1] = $3; next }
        split($1, key, "%B") == 2 && $3 == before[key[1]] { $3 = after[key[1]] }
        { print }' "$work/inodes" - >"$work/kept"
    mv "$work/kept" "$work/index"
}
