#!/bin/sh
# in:  CONTAINERD (the binary), VERSION (of the configuration that k0s generates), CONTENT (a drop-in, base64)
# out: `rejected`, followed by a line number if containerd reports one; nothing if it accepts the drop-in or cannot be asked
#
# `config dump` only parses. Its output and its errors quote the drop-in, which may hold passwords, so neither is printed.

[ -x "$CONTAINERD" ] || exit 0
directory=$(mktemp -d /run/pulumi-mke-drop-in-XXXXXX) || exit 0
trap 'rm -rf "$directory"' EXIT
trap 'exit 143' HUP INT TERM

parse() {
    limited 20 "$CONTAINERD" --config "$directory/main" config dump </dev/null >/dev/null 2>"$directory/errors"
}

# As in the configuration of k0s 1.35, the last import determines the version.
printf 'version = %s\nimports = ["drop-in", "last"]\n' "$VERSION" >"$directory/main"
printf 'version = %s\n' "$VERSION" >"$directory/last"
printf '%s' "$CONTENT" | from_base64 >"$directory/drop-in"
status=0
parse || status=$?
[ "$status" = 1 ] || exit 0
line=$(sed -n 's/^containerd: failed to unmarshal TOML at row \([0-9][0-9]*\) .*/\1/p' "$directory/errors" | head -n 1)

# The drop-in is the cause only if containerd accepts an empty one.
: >"$directory/drop-in"
parse || exit 0
printf 'rejected %s\n' "$line"
