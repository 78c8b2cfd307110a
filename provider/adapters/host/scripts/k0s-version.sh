#!/bin/sh
# in:  K0S, and optionally FLAG
# out: the output of `k0s version`, or nothing if the binary is missing or does not run
#
# Only the caller's deadline limits this, because a busy host can take long to load a new binary.

if [ -f "$K0S" ] && [ -x "$K0S" ]; then
    "$K0S" version ${FLAG:+"$FLAG"} 2>/dev/null || true
fi
