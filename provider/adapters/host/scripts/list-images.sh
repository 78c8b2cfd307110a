#!/bin/sh
# in:  K0S, FILES (one path per line)
# out: the modification time of each file (seconds since 1970), one per line. Then the rows of `ctr images list`.

while IFS= read -r file; do
    [ -z "$file" ] || stat -L -c %Y "$file"
done <<END
$FILES
END
images=$(limited 60 "$K0S" ctr images list)
printf '%s\n' "$images" | sed 1d
