#!/bin/sh
# in:  FROM (a directory of files, and of directories of files), DIRECTORY, FILES (one path per line)
# out: nothing. Moves the content of FROM into DIRECTORY. Then removes FILES, their directories if they are empty, and FROM
#      with the leftovers of earlier runs: `<name>-*`, if FROM is `<name>-<id>`.
#
# k0s applies a stack one second after its last change, so a stack must never rest in an intermediate state. A new directory
# arrives in one rename. In an existing one, new files arrive first, in case an object moves to one of them.

trap '' HUP INT TERM PIPE
mkdir -p "$DIRECTORY"
for pass in new existing; do
    for entry in "$FROM"/.[!.]* "$FROM"/* "$FROM"/*/.[!.]* "$FROM"/*/*; do
        destination=$DIRECTORY${entry#"$FROM"}
        if [ -e "$entry" ] && [ ! -e "$destination" ]; then
            mv "$entry" "$destination"
        elif [ -f "$entry" ] && [ "$pass" = existing ]; then
            [ ! -d "$destination" ] || fail "$destination is a directory"
            mv -f "$entry" "$destination"
        fi
    done
done
while IFS= read -r file; do
    [ -n "$file" ] || continue
    rm -f "$file"
    rmdir "${file%/*}" 2>/dev/null || true
done <<END
$FILES
END
rm -rf "${FROM%-*}"-*
