#!/bin/sh
# Functions that run tar. It also reads and sets extended attributes and ACLs, because minimal hosts lack attr and acl.
# shellcheck disable=SC2154,SC2119,SC2120 # lib-volume.sh sets `work`; other files pass arguments

# A fraction of a second gives each member an extended header, which tar otherwise omits.
force_header=--mtime=@0.5

volume_tar() {
    tar --numeric-owner --xattrs --xattrs-include='*' --blocking-factor=128 -f - "$@"
}

# Archives the encoded paths on standard input, without the content of directories.
pack() {
    decode_paths | volume_tar -c --format=posix --pax-option=delete=atime,delete=ctime "$@" --no-recursion --no-unquote --null -T -
}

# Leaves out a path that is no longer a directory.
pack_directories() {
    sed 's,$,/.,' | pack --transform='s,/\.$,,' "$@"
}

# Any message is a failure, because tar only warns if it cannot set an extended attribute.
#
# If a sparse file shrinks while tar reads it, its member gets a surplus block: of zeros, or of data if the file has grown again.
# The members after it are intact, and the final pass corrects that file.
unpack() {
    volume_tar -x -B -p --same-owner --ignore-zeros --warning=no-timestamp "$@" 2>"$work/errors" ||
        [ -s "$work/errors" ] || fail "cannot unpack into $DIRECTORY"
    [ "$PASS" != live ] || sed -i '/^tar: \(Skipping to next header\|Exiting with failure status due to previous errors\)$/d' "$work/errors"
    [ ! -s "$work/errors" ] || fail "cannot unpack into $DIRECTORY: $(head -n 5 "$work/errors")"
}

# directory_attributes FILE: prints the path and the name of each ACL and application's attribute of the directories in FILE.
# Other attributes, such as SELinux labels, are assigned by the host and cannot be removed.
# shellcheck disable=SC2094 # only reads the file
directory_attributes() {
    encode=$(printf 's/%%/%%25/g;s/\n/%%0A/g;s/\t/%%09/g;s/[\\]/%%5C/g')
    checked pack_directories <"$1" |
        checked volume_tar -t -B -vv --quoting-style=literal --show-transformed-names --transform="$encode" | awk '
            /^d/ { path = substr($0, index($0, " .") + 1); sub(/\/$/, "", path) }
            sub(/^  x: [0-9]+ /, "") && /^(user\.|trusted\.|system\.posix_acl_)/ && !/^trusted\.SGI_/ { print path "\t" $0 }' |
        # An attribute's name can imitate a line with any path.
        by_path | join_paths "$1" -
}

# remove_acls FILE: the kernel takes an empty ACL for a removal.
remove_acls() {
    checked pack_directories "$force_header" --no-xattrs --pax-option='SCHILY.xattr.system.posix_acl_access:=,SCHILY.xattr.system.posix_acl_default:=' <"$1" |
        unpack
}

# extended_header [OPTION…]: prints the extended header of the file `$encoded`, without reading all of the file.
extended_header() {
    # Bytes 125 to 135 have its length.
    printf '%s\n' "$encoded" | pack "$force_header" "$@" 2>/dev/null | {
        length=$(dd bs=512 count=1 iflag=fullblock status=none | tr -c 0-7 0 | cut -b 125-135)
        head -c "$((0$length))"
    }
}

# Prints `<path> <offset> <length>` for each run of data in the file `$encoded`. Prints nothing unless tar lists them all.
data_extents() {
    # The file's own name and attributes could imitate the lines of the list.
    extended_header --no-xattrs --transform='s,.*,file,' --sparse --sparse-version=0.0 | FILE=$encoded awk -F = '
        $1 ~ / GNU\.sparse\.numblocks$/ { expected = $2 + 0 }
        $1 ~ / GNU\.sparse\.offset$/ { offset = $2 }
        $1 ~ / GNU\.sparse\.numbytes$/ && length($0) + 1 == $1 + 0 { extents[++count] = offset "\t" $2 }
        END { if (count == expected) for (at = 1; at <= count; at++) print ENVIRON["FILE"] "\t" extents[at] }'
}

# Prints a checksum of the extended attributes of the file `$encoded`. Fails if it has capabilities, which a write would remove.
attributes_checksum() {
    extended_header >"$work/header"
    [ -s "$work/header" ] && ! grep -a -q 'xattr\.security\.capability=' "$work/header" || return 1
    # File systems differ in the order of attributes. BusyBox's grep would split their values at each NUL.
    sed -E '/^[0-9]+ (mtime|size|uid|gid)=[-0-9.]+$/d' "$work/header" | sort | block_sum | cut -b 1-64
}
