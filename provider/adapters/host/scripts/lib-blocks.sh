#!/bin/sh
# Functions that checksum, read and write the blocks of large files. A file's last block is padded with zeros.
#
# In a listing, a large file has no checksum. Each of its blocks has a line with the path `<file>%B<number>`, the type `+`, the
# file's ctime and inode, and a checksum. A block without a line has only zeros, so holes cost nothing.
#
# A batch is a line with these tab-separated fields: a file, a number of blocks, and their ranges as `<first>:<count> …`.
# shellcheck disable=SC2154,SC2119,SC2120 # lib-volume.sh sets `work` and `tab`; arguments are optional

block_bytes=262144
# A smaller file is not worth several processes of its own.
large_bytes=8388608
batch_blocks=64
max_workers=4

# For awk: whether field 2 of a listing describes a large file. Sets `size`.
is_large='function is_large(field, words) { split(field, words, " "); size = words[6] + 0; return words[1] == "f" && size >= large }'

# block_awk PROGRAM [FILE…]
block_awk() {
    program=$1
    shift
    WORK=$work checked awk -F '\t' -v OFS='\t' -v large="$large_bytes" -v block="$block_bytes" "$is_large $program" "$@"
}

# Prints the large files in `$work/listed` whose holes need not be read. On other file systems, such as ZFS or FUSE, tar has
# mistaken data for holes, and only the checksums would reveal that.
# shellcheck disable=SC2016,SC2094 # awk programs; only reads the file
sparse_files() {
    case $(stat -f -c %T .) in ext2/ext3 | xfs | btrfs | tmpfs) ;; *) return 0 ;; esac
    block_awk 'is_large($2) { print $1 }' "$work/listed" >"$work/candidates"
    # If a file has vanished, the wrong ones may be printed, which only costs time.
    decode_paths <"$work/candidates" | xargs -0 -r stat -c '%b %B %s' 2>/dev/null | paste "$work/candidates" - |
        block_awk '{ split($2, sizes, " ") } sizes[1] * sizes[2] < sizes[3] + 0 { print $1 }'
}

# Prints `$work/listed`, and a line without a checksum for each block that may have data. A file's first block always has one.
# shellcheck disable=SC2016,SC2034 # an awk program; data_extents reads `encoded`
list_blocks() {
    sparse_files | while IFS= read -r encoded; do checked data_extents; done | block_awk '
        function add(offset, end) {
            if (at < int(offset / block)) at = int(offset / block)
            for (; offset < end && at * block < end && at * block < size; at++) print $1 sprintf("%%B%010d", at), "+", $3, $4
        }
        NF == 3 { n = ++extents[$1]; offsets[$1, n] = $2 + 0; ends[$1, n] = $2 + $3; next }
        { print }
        is_large($2) {
            at = 0
            add(0, $1 in extents ? 1 : size)
            if ($1 in extents) for (n = 1; n <= extents[$1]; n++) add(offsets[$1, n], ends[$1, n])
        }' - "$work/listed"
}

# without_zeros LISTING: the form in which listings are compared, because one host may have zeros where the other has a hole.
without_zeros() {
    checked sed "/$tab$(head -c "$block_bytes" /dev/zero | block_sum | cut -b 1-64)\$/d" "$1"
}

# Turns the sorted paths of blocks into batches.
to_batches() {
    # BusyBox 1.35's awk reads a number with a leading zero as octal.
    awk -F '%B0*' -v limit="$batch_blocks" '
        function end_range() { if (count) ranges = ranges " " first ":" count; count = 0 }
        function end_batch() { end_range(); if (total) print file "\t" total "\t" ranges; total = 0; ranges = "" }
        $1 != file || total == limit { end_batch(); file = $1 }
        $2 + 0 != first + count { end_range() }
        { if (!count++) first = $2 + 0; total++ }
        END { end_batch() }'
}

# Reads a batch from descriptor 3 into `encoded`, `path`, `total` and `ranges`.
# shellcheck disable=SC2034 # for the caller
next_batch() {
    IFS=$tab read -r encoded total ranges <&3 && decode_path "$encoded"
}

# A running application may have replaced the file with a link or a pipe.
read_batch() {
    [ -f "$path" ] || return 1
    for range in $ranges; do
        dd if="$path" bs="$block_bytes" skip="${range%:*}" count="${range#*:}" iflag=fullblock,nofollow,nonblock conv=sync status=none || return
    done
}

# write_range FIRST:COUNT
write_range() {
    dd of="$path" bs="$block_bytes" seek="${1%:*}" count="${1#*:}" iflag=fullblock oflag=nofollow conv=notrunc status=none
}

# BLAKE2 is twice as fast as SHA-256 on a processor without SHA instructions, and needs no openssl.
block_sum() {
    b2sum -l 256 "$@"
}

# checksum_batches FOLDER: splits each batch into files, because a process for each block would cost more than its checksum.
checksum_batches() {
    while next_batch; do
        checked read_batch | checked split -b "$block_bytes" - "$1/"
        [ -e "$1/aa" ] || continue
        printf '%s\t%s\n' "$encoded" "$ranges"
        checked block_sum "$1"/*
        rm "$1"/*
    done | awk -F '\t' '
        NF == 2 { file = $1; split($2, ranges, " "); at = left = 0; next }
        !left { split(ranges[++at], range, ":"); number = range[1]; left = range[2] + 0 }
        { printf "%s%%B%010d\t%s\n", file, number++, substr($0, 1, 64); left-- }'
}

# block_checksums FILE: prints the path and the checksum of each block in FILE that can be read.
block_checksums() {
    [ -s "$1" ] || return 0
    to_batches <"$1" >"$work/batches"
    count=$(nproc)
    [ "$count" -le "$max_workers" ] || count=$max_workers
    buffers=$(create_buffers)
    workers=''
    for worker in $(seq "$count"); do
        mkdir "$buffers/$worker"
        sed -n "$worker~${count}p" "$work/batches" | checksum_batches "$buffers/$worker" 3<&0 >"$work/worker-$worker" &
        workers="$workers $!"
    done
    for worker in $workers; do checked wait "$worker"; done
    cat "$work"/worker-*
    rm -r "$buffers" "$work"/worker-*
}

# Prints a new folder, which is in memory if there is room to spare.
create_buffers() {
    room=$(stat -f -c '%a * %S' /dev/shm 2>/dev/null) || room=0
    # shellcheck disable=SC2004 # an expression
    if [ $(($room)) -lt $((2 * max_workers * batch_blocks * block_bytes)) ] || ! mktemp -d /dev/shm/pulumi-mke-move-XXXXXX 2>/dev/null; then
        mktemp -d "$work/XXXXXX"
    fi
}
