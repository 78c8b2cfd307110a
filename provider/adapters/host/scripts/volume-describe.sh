#!/bin/sh
# in:  DIRECTORY, ID, MEASURE (empty to print only `type`; `files` to add only `no-files`, if there are none),
#      NETWORK_TYPES (the file systems on which files do not count, as `stat -f` names them)
# out: lines of `<key> <value>`; see `DirectoryFacts` in model/drains/volume-moves.ts.

existing=$DIRECTORY
while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
printf 'type %s\n' "$(stat -f -c %T "$existing")"
[ -n "$MEASURE" ] || exit 0

# Prints a file with data. `find -xdev` would also skip local disks and Btrfs subvolumes.
find_local_file() {
    root=$(readlink -f "$DIRECTORY") || return
    { printf '%s\n' "$root" && mounts_below "$root" | sed 's/\\040/ /g; s/\\134/\\/g'; } | {
        set --
        while IFS= read -r point; do
            case " $NETWORK_TYPES " in
            *" $(stat -f -c %T "$point" 2>/dev/null) "*)
                set -- "$@" -path "$(printf '%s' "$point" | sed 's/[][*?\\]/\\&/g')" -prune -o
                ;;
            # A local disk may be mounted inside a network mount.
            *) [ "$point" = "$root" ] || [ ! -e "$point" ] || set -- "$point" "$@" ;;
            esac
        done
        find "$root" "$@" -type f -size +0 -print -quit
    }
}

if [ "$MEASURE" = files ]; then
    # Sockets, empty lock files and empty directories hold no data. A search that fails proves nothing.
    if [ ! -e "$DIRECTORY" ] || { file=$(find_local_file) && [ -z "$file" ]; }; then
        echo no-files
    fi
    exit 0
fi

lacking=''
for tool in tar find sed join sync; do
    case $("$tool" --version 2>/dev/null </dev/null | head -n 1) in
    *'(GNU '* | *'(uutils '*) ;;
    *) lacking="$lacking, GNU $tool" ;;
    esac
done
for tool in flock gzip b2sum; do have "$tool" || lacking="$lacking, $tool"; done
[ -z "$lacking" ] || printf 'lacks %s\n' "${lacking#, }"

if [ ! -e "$DIRECTORY" ] && [ ! -L "$DIRECTORY" ]; then
    content=missing
elif [ ! -d "$DIRECTORY" ]; then
    content=not-a-directory
elif [ -n "$(mounts_below "$(readlink -f "$DIRECTORY")")" ]; then
    content=mounts
elif is_empty; then
    content=empty
elif is_copy; then
    content=copy
else
    content=data
fi
printf 'content %s\n' "$content"

# used OPTION: du fails if a file vanishes, but still prints the sum.
used() {
    case $content in
    copy | data) du -s "$1" "$DIRECTORY/" 2>/dev/null | awk 'NR == 1 { print $1 }' ;;
    *) echo 0 ;;
    esac
}
printf 'kib %s %s\n' "$(used -k)" "$(stat -f -c '%S %a %b' "$existing" | awk '{ printf "%.0f %.0f", $1 * $2 / 1024, $1 * $3 / 1024 }')"
# Only a du that lacks the option prints nothing.
inodes=$(used --inodes)
printf 'inodes %s %s\n' "${inodes:-0}" "$(stat -f -c '%d %c' "$existing")"
[ -w "$existing" ] || echo read-only

resolved() {
    as_kernel "$(readlink -m "$1")"
}

# mount_field PATH N: a field of the mount that holds PATH. Unlike stat's device, field 3 is the same for all Btrfs subvolumes.
mount_field() {
    FILE=$(resolved "$1") awk -v field="$2" '
        ($5 == "/" || index(ENVIRON["FILE"] "/", $5 "/") == 1) && length($5) >= longest { longest = length($5); found = $field }
        END { print found }' /proc/self/mountinfo
}

path=$(resolved "$DIRECTORY")
device=$(mount_field "$DIRECTORY" 3)
mount=$(mount_field "$DIRECTORY" 5)
printf 'device %s\nmount %s\n' "$device" "$mount"
[ "$mount" != "$path" ] || echo mounted
awk '$1 !~ /^#/ && $2 ~ /^\/./ && $4 !~ /(^|,)noauto(,|$)/ { gsub(/\\040/, " ", $2); print $2 }' /etc/fstab 2>/dev/null |
    while IFS= read -r listed; do
        point=$(resolved "$listed")
        case $path/ in
        "$point"/*) [ "${#point}" -le "${#mount}" ] || printf 'unmounted %s\n' "$listed" ;;
        esac
    done

# flags_of NAME: the arguments of a process that k0s supervises, which k0s writes as `--name=value`.
flags_of() {
    pid=$(first_line "/run/k0s/$1.pid")
    tr '\000' '\n' 2>/dev/null <"/proc/${pid:-none}/cmdline" || true
}

flag_of() {
    flags_of "$1" | sed -n "s/^--$2=//p" | tail -n 1
}

is_on_this_disk() {
    [ "$(mount_field "$1" 3)" = "$device" ]
}

kubelet_root=$(flag_of kubelet root-dir)
kubelet_root=${kubelet_root:-/var/lib/k0s/kubelet}
if is_on_this_disk "$kubelet_root"; then echo nodefs; fi
# A runtime that k0s does not supervise is assumed to use its default directory.
for images in "$(flag_of containerd root)" /var/lib/docker /var/lib/containerd /var/lib/containers "$kubelet_root"; do
    [ ! -d "$images" ] || break
done
if is_on_this_disk "$images/io.containerd.snapshotter.v1.overlayfs"; then echo imagefs; fi

printf 'kubelet-flags %s\n' "$(flags_of kubelet | sed -n '/^--eviction-/p' | to_base64)"
drop_ins=$(flag_of kubelet config-dir)
printf 'kubelet-files'
{
    flag_of kubelet config
    [ ! -d "$drop_ins" ] || find "$drop_ins/" -name '*.conf' ! -type d | sort
} | while IFS= read -r file; do
    printf ' %s' "$([ ! -r "$file" ] || to_base64 <"$file")"
done
echo
