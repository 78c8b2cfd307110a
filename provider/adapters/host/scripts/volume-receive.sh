#!/bin/sh
# in: DIRECTORY, ID, PASS
# The counterpart of volume-send.sh. Makes a reserved directory equal to the other host's.
#   live:    trusts sizes and times, and continues an interrupted pass
#   final:   compares checksums, and fails unless the result is identical and on disk
#   confirm: changes nothing, and fails if the other host's directory has changed since the last pass
# shellcheck disable=SC2154 # lib-volume.sh sets `work` and `state`

lock_copy
enter_volume
if [ "$PASS" = confirm ]; then
    receive_message "$work/source"
    cut -f 1-4 "$state/source" >"$work/copied"
    [ "$(sha256_of "$work/copied")" = "$(sha256_of "$work/source")" ] || fail 'the volume was written to after its last copy'
    exit 0
fi
if [ "$PASS" = final ]; then index_volume "$state/index"; else list_volume >"$work/index"; fi
receive_message "$work/source"

# Fields: 1 to 5 the source, 6 its ctime in the last pass, which reveals new extended attributes, 7 and 8 the copy.
join_paths -o 0,1.2,1.3,1.4,1.5,2.3 -a 1 "$work/source" "$state/source" |
    join_paths -o 0,1.2,1.3,1.4,1.5,1.6,2.2,2.5 -a 1 -a 2 - "$work/index" >"$work/both"
require_success
: >"$work/outdated"
# All links to a changed inode are copied together. So are all directories, whose times the copy changes.
OUTDATED=$work/outdated awk -F '\t' '
    { differs = $2 != $7 || $3 != $6 || $5 "" != $8 "" }
    NR == FNR { if (differs && $4 != "-") inodes[$4]; next }
    $2 ~ /^d/ && $7 ~ /^d/ { print $1; next }
    differs || $4 in inodes {
        if ($7 != "-") print $1 >ENVIRON["OUTDATED"]
        if ($2 != "-") print $1
    }' "$work/both" "$work/both" >"$work/paths"
decode_paths <"$work/outdated" | xargs -0 -r rm -rf --one-file-system --
store "$work/source" source
decode_paths <"$work/paths" >"$work/needed"
send_message "$work/needed"

set -- -x -B -p --same-owner --delay-directory-restore --warning=no-timestamp
# The files of the next pass would inherit a directory's default ACL.
[ "$PASS" = final ] || set -- "$@" --xattrs-exclude=system.posix_acl_default
# tar only warns if it cannot set an extended attribute.
if ! volume_tar "$@" 2>"$work/errors" || [ -s "$work/errors" ]; then
    fail "cannot unpack into $DIRECTORY: $(head -n 5 "$work/errors")"
fi
cat >/dev/null
[ "$PASS" = final ] || exit 0

index_copy
cut -f 1,2,5 "$work/source" >"$work/expected"
cut -f 1,2,5 "$work/index" >"$work/actual"
[ "$(sha256_of "$work/expected")" = "$(sha256_of "$work/actual")" ] ||
    fail "the copy differs from the volume: $(sort "$work/expected" "$work/actual" | uniq -u | cut -f 1 | uniq | head -n 5)"
