#!/bin/sh
# in:  COMMAND (supplied by the user), LOCK_FILE, EXPORTED (optional: the names of further variables, for its environment)
# out: its exit code on the first line, then the end of its output, without lines that look like secrets; or `busy`
#
# The command runs through `eval`, so that no process list shows it, and in a subshell, so that it may call `exit`. It must not be
# wrapped in `||`, which would disable its own `set -e`.

# This shell outlives its connection and holds the lock until the command ends. A daemon that the command starts must not inherit it.
if have flock && [ -w "${LOCK_FILE%/*}" ]; then
    (umask 077 && : >>"$LOCK_FILE")
    exec 9>>"$LOCK_FILE"
    if ! flock -n 9; then
        printf busy
        exit 0
    fi
fi

for name in ${EXPORTED:-}; do export "${name?}"; done

set +e
said=$(
    exec 9>&-
    set +u
    eval "$COMMAND" 2>&1
)
code=$?
set -e
printf '%s\n' "$code"
printf '%s\n' "$said" | tail -n 20 | cut -c 1-2000 | without_secrets || true
