#!/bin/sh
# in:  K0S
# out: the rows of `ctr plugins list`; nothing if containerd does not respond

plugins=$(limited 20 "$K0S" ctr plugins list 2>/dev/null) || exit 0
printf '%s\n' "$plugins" | sed 1d
