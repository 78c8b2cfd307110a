#!/bin/sh
# in: DIRECTORY, ID, PASS (live, final or confirm)
# Its standard streams are connected to volume-receive.sh on another host. Sends a listing, and then responds to requests, of
# which `files` is the last. Never writes to the volume.
# shellcheck disable=SC2154 # the libraries set variables

# While the pod runs, files change, vanish and turn into other types. The final pass corrects that.
require_complete() {
    [ "$PASS" = live ] || require_success
}

reply() {
    require_complete
    send_message "$work/reply"
}

# A listing of a changing tree can have a path twice, or below a link, which would lead the other host out of its directory.
only_tree() {
    awk -F '\t' '
        { parent = $1; sub(/\/[^\/]*$/, "", parent) }
        $1 == previous || ($1 != "." && !(parent in directories)) { next }
        $2 ~ /^d/ { directories[$1] }
        { previous = $1; print }'
}

# Prints the path, the checksum of the attributes, and the exact time of each file that may be patched.
print_details() {
    while IFS= read -r encoded; do
        decode_path "$encoded"
        if attributes=$(attributes_checksum) && modified=$(stat -c %y "$path"); then
            printf '%s\t%s\t%s\n' "$encoded" "$attributes" "$modified"
        fi
    done
}

# Pads the batch of a file that has shrunk.
send_blocks() {
    while next_batch; do
        { checked read_batch && cat /dev/zero 2>/dev/null; } | head -c $((total * block_bytes))
        require_complete
        echo
    done
}

enter_volume
case $PASS in
live) list_volume | only_tree >"$work/index" ;;
final)
    index_volume /dev/null
    without_zeros "$work/index" >"$work/data"
    mv "$work/data" "$work/index"
    ;;
*) list_volume >"$work/index" ;;
esac
require_complete
[ -s "$work/index" ] || fail "cannot list $DIRECTORY"
send_message "$work/index"
[ "$PASS" != confirm ] || exit 0

set --
[ "$PASS" = final ] || set -- --ignore-failed-read --warning=none
while read -r subject; do
    receive_message "$work/request"
    case $subject in
    attributes)
        directory_attributes "$work/request" >"$work/reply"
        reply
        ;;
    details)
        print_details <"$work/request" >"$work/reply"
        reply
        ;;
    checksums)
        join_paths "$work/request" "$work/index" >"$work/listed"
        add_checksums /dev/null | without_zeros - >"$work/reply"
        reply
        ;;
    blocks) send_blocks 3<"$work/request" ;;
    directories)
        checked pack_directories "$@" <"$work/request" | gzip -1 >"$work/reply"
        reply
        ;;
    files)
        checked pack --sparse "$@" <"$work/request"
        require_complete
        exit 0
        ;;
    *) fail 'the other host sent an unknown request' ;;
    esac
done
fail 'the other host has stopped'
