#!/bin/sh
# Functions that ask a program for its state. A program that timed out has not answered, so the script fails.

# require_answer CODE NAME: CODE is the exit code of `limited`. After a timeout it is 124, or 143 with BusyBox.
require_answer() {
    case $1 in 124 | 143) fail "$2 does not respond" ;; esac
}

# init_state FILE: prints the init script's `<active> <sub>`, in systemd's words.
init_state() {
    code=0
    limited 20 "$1" status >/dev/null 2>&1 || code=$?
    require_answer "$code" "$1 status"
    case $code in
    0) printf 'active running' ;;
    32) printf 'failed crashed' ;;
    *) printf 'inactive dead' ;;
    esac
}
