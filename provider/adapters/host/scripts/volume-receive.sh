#!/bin/sh
# in: DIRECTORY, ID, PASS
# The counterpart of volume-send.sh. Makes a reserved directory equal to the other host's.
#   live:    trusts sizes and times, and continues an interrupted pass
#   final:   compares checksums, and fails unless the result is identical and on disk
#   confirm: changes nothing, and fails if the other host's directory has changed since the last pass
# shellcheck disable=SC2154,SC2016 # the libraries set variables; awk programs

# request SUBJECT FILE
request() {
    printf '%s\n' "$1"
    send_message "$2"
}

directories_in() {
    awk -F '\t' '$2 ~ /^d/ { print $1 }' "$1"
}

remove_paths() {
    decode_paths | delete_trees
}

read_copy() {
    if [ "$PASS" = final ]; then index_volume "$state/index"; else list_volume >"$work/index"; fi
}

# New files would inherit a default ACL, and tar keeps an ACL that the source lacks.
clear_acls() {
    sed -n 's/\tsystem\.posix_acl_[a-z]*$//p' "$work/attributes" | cut -f 1 | uniq >"$work/paths"
    if [ -s "$work/paths" ]; then
        # Files that an older release has copied may have inherited one already. This makes them all outdated.
        [ -e "$state/acls-cleared" ] || : >"$state/source"
        remove_acls "$work/paths"
        ! directory_attributes "$work/paths" | grep -a -q "${tab}system\.posix_acl_" || fail "cannot remove the ACLs in $DIRECTORY"
    fi
    touch "$state/acls-cleared"
}

# tar cannot remove an attribute, so a directory with one that the source lacks is copied again.
remove_extra_attributes() {
    sed '/\tsystem\.posix_acl_[a-z]*$/d' "$work/attributes" >"$work/ours"
    [ -s "$work/ours" ] || return 0
    cut -f 1 "$work/ours" | uniq | join_paths - "$work/directories" >"$work/paths"
    request attributes "$work/paths"
    receive_message "$work/theirs"
    awk 'FILENAME == ARGV[1] { known[$0]; next } !($0 in known)' "$work/theirs" "$work/ours" >"$work/extra"
    [ -s "$work/extra" ] || return 0
    sed -n 's/^\.\t//p' "$work/extra" | while IFS= read -r name; do
        have setfattr || fail "$DIRECTORY has the extended attribute $name, which the volume lacks. Install setfattr (package attr) on this host."
        setfattr -x "$name" .
    done
    cut -f 1 "$work/extra" | sed '/^\.$/d' | remove_paths
    read_copy
}

# Lists the paths that differ: `outdated` on the copy, `needed` files, `missing` directories, and `large` files to patch.
compare_listings() {
    # Fields: 1 to 5 the source, 6 its ctime in the last pass, which reveals new extended attributes, 7 to 9 the copy.
    without_zeros "$work/index" >"$work/ours"
    join_paths -o 0,1.2,1.3,1.4,1.5,2.3 -a 1 "$work/source" "$state/source" |
        join_paths -o 0,1.2,1.3,1.4,1.5,1.6,2.2,2.5,2.4 -a 1 -a 2 - "$work/ours" >"$work/both"
    touch "$work/outdated" "$work/needed" "$work/missing" "$work/large"
    # All links to a changed inode are copied together.
    block_awk '
        function add(list) { print $1 >(ENVIRON["WORK"] "/" list) }
        { is_block = split($1, key, "%B") == 2; differs = $5 "" != $8 "" }
        !is_block && ($2 != $7 || $3 != $6 || ($4 == "-" && $9 != "-")) { differs = 1 }
        NR == FNR { if (differs && $4 != "-") inodes[$4]; if (differs && is_block) files[key[1]]; next }
        is_block || ($2 ~ /^d/ && $7 ~ /^d/) { next }
        differs || $4 in inodes || $1 in files {
            if ($7 != "-") add("outdated")
            if ($2 != "-") add($2 ~ /^d/ ? "missing" : "needed")
            if ($4 $9 == "--" && is_large($2) && is_large($7)) add("large")
        }' "$work/both" "$work/both"
    require_success
}

verify_copy() {
    mv "$work/index" "$work/earlier"
    index_copy "$work/earlier"
    cut -f 1,2,5 "$work/source" >"$work/expected"
    without_zeros "$work/index" | cut -f 1,2,5 >"$work/actual"
    [ "$(sha256_of "$work/expected")" = "$(sha256_of "$work/actual")" ] ||
        fail "the copy differs from the volume: $(sort "$work/expected" "$work/actual" | uniq -u | cut -f 1 | sed 's/%B.*//' | uniq | head -n 5)"
}

lock_copy
enter_volume
if [ "$PASS" = confirm ]; then
    receive_message "$work/source"
    cut -f 1-4 "$state/source" | sed '/%B/d' >"$work/copied"
    [ "$(sha256_of "$work/copied")" = "$(sha256_of "$work/source")" ] || fail 'the volume was written to after its last copy'
    exit 0
fi
read_copy
directories_in "$work/index" >"$work/paths"
directory_attributes "$work/paths" >"$work/attributes"
require_success
clear_acls
receive_message "$work/source"
directories_in "$work/source" >"$work/directories"
remove_extra_attributes

compare_listings
patch_files "$work/large"
join_paths -v 1 "$work/outdated" "$work/patched" | remove_paths
require_success
store "$work/source" source
decode_paths <"$work/missing" | xargs -0 -r mkdir -p -m 700 --

request directories "$work/directories"
receive_message "$work/directories.tgz"
join_paths -v 1 "$work/needed" "$work/patched" >"$work/paths"
request files "$work/paths"
unpack
cat >/dev/null
# Directories come last, because new files change their times. tar's --delay-directory-restore takes quadratic time.
# Attributes that files would inherit, or that the application may still remove, wait for the final pass.
set --
[ "$PASS" = final ] || set -- --xattrs-exclude=system.posix_acl_default --xattrs-exclude='user.*' --xattrs-exclude='trusted.*'
checked gzip -d <"$work/directories.tgz" | unpack "$@"
require_success
[ "$PASS" = live ] || verify_copy
