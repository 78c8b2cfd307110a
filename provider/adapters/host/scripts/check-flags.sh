#!/bin/sh
# in:  K0S, ROLE (controller or worker), FLAGS (one per line, no secrets)
# out: k0s's error for the first flag that it cannot parse; nothing if there is none
#
# The command line ends with a flag that k0s does not have, so parsing always fails and nothing is installed. It is given twice,
# because a flag that lacks its value consumes the first.

set -- install "$ROLE"
while IFS= read -r flag; do
    # After `--`, k0s would not parse the last flags.
    [ "$flag" != -- ] || break
    [ -z "$flag" ] || set -- "$@" "$flag"
done <<END
$FLAGS
END
limited 20 "$K0S" "$@" --pulumi-mke-end --pulumi-mke-end 2>&1 |
    grep -E 'unknown flag|unknown shorthand flag|invalid argument|bad flag syntax' |
    grep -v 'unknown flag: --pulumi-mke-end' | head -n 1
