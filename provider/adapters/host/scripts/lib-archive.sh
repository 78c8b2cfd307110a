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
unpack() {
    if ! volume_tar -x -B -p --same-owner --warning=no-timestamp "$@" 2>"$work/errors" || [ -s "$work/errors" ]; then
        fail "cannot unpack into $DIRECTORY: $(head -n 5 "$work/errors")"
    fi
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

# Prints a checksum of the extended attributes of the file `$encoded`. Fails if it has capabilities, which a write would remove.
attributes_checksum() {
    # Bytes 125 to 135 have the length of the extended header.
    printf '%s\n' "$encoded" | pack "$force_header" 2>/dev/null | {
        length=$(dd bs=512 count=1 iflag=fullblock status=none | tr -c 0-7 0 | cut -b 125-135)
        head -c "$((0$length))"
    } >"$work/header"
    [ -s "$work/header" ] && ! grep -a -q 'xattr\.security\.capability=' "$work/header" || return 1
    # File systems differ in the order of attributes.
    grep -a -v -E '^[0-9]+ (mtime|size|uid|gid)=[-0-9.]+$' "$work/header" | sort | block_sum | cut -b 1-64
}
