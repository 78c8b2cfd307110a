/** Stand-ins for the tools of Alpine that Debian's BusyBox lacks. They run this machine's binaries, and reject what Alpine's reject. */

/** BusyBox's flock has only -s, -x, -u and -n. */
const FLOCK = `for word; do
    case $word in
    --shared | --exclusive | --unlock | --nonblock) ;;
    -*[!sxun]*) echo "flock: unrecognized option: $word" >&2; exit 1 ;;
    -*) ;;
    *) break ;;
    esac
done`;

/** The getent of musl-utils has no options, and stops at the first key that it does not find. */
const GETENT = `case $1 in -*) exit 1 ;; esac
case \${2-} in -*) exit 2 ;; esac`;

/** Shell commands that install the stand-ins in `folder`. They keep working if that folder hides /usr/bin. */
export function installAlpineStandIns(folder: string): string {
    return Object.entries({ flock: FLOCK, getent: GETENT })
        .map(
            ([name, check]) => `rm -f ${folder}/${name}
cp /usr/bin/${name} ${folder}/.${name}
cat >${folder}/${name} <<'END OF STAND-IN'
#!/bin/sh
${check}
exec ${folder}/.${name} "$@"
END OF STAND-IN
chmod +x ${folder}/${name}`,
        )
        .join("\n");
}

/** Shell commands that fill `folder` with what Alpine still takes from BusyBox after `apk add coreutils findutils sed tar`. */
export function installAlpineMoveTools(folder: string): string {
    return `for name in sh awk gzip fallocate; do ln -s "$(command -v busybox)" ${folder}/$name; done
cat >${folder}/grep <<'END OF STAND-IN'
#!/bin/bash
# Without CONFIG_EXTRA_COMPAT, which Debian sets and Alpine does not, a NUL ends a line.
busybox grep "$@" | tr '\\000' '\\n'
exit "\${PIPESTATUS[0]}"
END OF STAND-IN
chmod +x ${folder}/grep
${installAlpineStandIns(folder)}`;
}

/** Shell commands that install an `rm` in `folder` which, like that of uutils 0.8, accepts --one-file-system and ignores it. */
export function installUutilsRm(folder: string): string {
    return `cat >${folder}/rm <<'END OF STAND-IN'
#!/bin/sh
[ "$1" != --version ] || exec echo 'rm (uutils coreutils) 0.8.0'
for word; do
    shift
    [ "$word" = --one-file-system ] || set -- "$@" "$word"
done
exec /bin/rm "$@"
END OF STAND-IN
chmod +x ${folder}/rm`;
}
