#!/bin/sh
# in:  K0S, and optionally FLAG
# out: the output of `k0s version`, or nothing if the binary is missing or does not run

if [ -f "$K0S" ] && [ -x "$K0S" ]; then
    limited 20 "$K0S" version ${FLAG:+"$FLAG"} 2>/dev/null || true
fi
