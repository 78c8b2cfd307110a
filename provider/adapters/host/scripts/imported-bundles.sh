#!/bin/sh
# in:  K0S, FILES (one path a line)
# out: the modification time of each file (seconds since 1970), one a line. Then each distinct value of the label in which k0s
#      records the bundles that an image was imported from: `{"<path>":"<modification time>"}`.

while IFS= read -r file; do
    [ -z "$file" ] || stat -L -c %Y "$file"
done <<END
$FILES
END
images=$(limited 60 "$K0S" ctr images list)
printf '%s\n' "$images" | sed -n 's/.*io\.k0sproject\.ocibundle-paths=\({[^}]*}\).*/\1/p' | sort -u
