#!/bin/sh
# Waits for a file lock. BusyBox's flock has no -w.

# await_lock DESCRIPTOR SECONDS
await_lock() {
    give_up=$(($(date +%s) + $2))
    until flock -n "$1"; do
        [ "$(date +%s)" -le "$give_up" ] || return 1
        pause
    done
}
