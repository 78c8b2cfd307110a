#!/bin/sh
# in:  K0S, DATA_DIR, ID (the part before the dot)
# out: ignored. Succeeds if the token no longer exists.

limited 60 "$K0S" token invalidate --data-dir="$DATA_DIR" "$ID"
