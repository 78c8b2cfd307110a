#!/bin/bash
# Type-checks the EC2 examples against the real @pulumi/aws, which is too large for `npm test`. Build first.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
# Inside node_modules, so that the examples and @pulumi/aws find this checkout and its @pulumi/pulumi.
work=$(mktemp -d "$root/node_modules/.aws-examples.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
cp -r "$root"/examples/ec2* .
echo '{}' >package.json
npm install --silent --ignore-scripts @pulumi/aws@7 @pulumi/kubernetes@4
rm -rf node_modules/@pulumi/pulumi
"$root/node_modules/.bin/tsc" --noEmit --strict --skipLibCheck --target es2020 --module node16 --types node ec2*/index.ts
