#!/bin/sh
# in:  NAMES (one per line)
# out: lines `<name> <address>`; none for a name that this host cannot resolve

have getent || fail 'getent is not installed on the host'
while IFS= read -r name; do
    # Alpine's getent would look up `--` as a name.
    case $name in '' | -*) continue ;; esac
    limited 10 getent ahosts "$name" | while read -r address _; do printf '%s %s\n' "$name" "$address"; done
done <<END | sort -u
$NAMES
END
