#!/bin/bash
# Installs moto, Terraform's AWS provider, the examples' packages and the plugin of plugin.go into DIR, for the ec2* scenes.
#   tools.sh DIR      then set LAB_AWS to DIR
# Requires Python, micromamba, npm and Go. Tools that exist in DIR are kept, but the plugin is always rebuilt.
set -euo pipefail
[ $# -eq 1 ] || { sed -n 2,4p "$0"; exit 2; }
MOTO=5.2.7 PROVIDER=6.46.0 SDK=7.48.0 BRIDGE=3.120.0
mkdir -p "$1/bin"
HERE=$(dirname "$(realpath "$0")") DIR=$(realpath "$1") W=$(mktemp -d)
trap 'rm -rf "$W"' EXIT

if [ ! -e "$DIR/moto/bin/moto_server" ]; then
  python3 -m venv "$DIR/moto"
  "$DIR/moto/bin/pip" install -q "moto[server]==$MOTO"
fi

[ -e "$DIR/terraform/plugins" ] || micromamba create -y -q -p "$DIR/terraform" -c conda-forge "terraform-provider-aws=$PROVIDER"
ln -sf "$DIR"/terraform/plugins/*/hashicorp/aws/"$PROVIDER"/*/terraform-provider-aws_* "$DIR/terraform/provider"

[ -e "$DIR/sdk/node_modules/@pulumi/aws" ] || npm install --silent --prefix "$DIR/sdk" --ignore-scripts "@pulumi/aws@$SDK"
[ -e "$DIR/sdk/node_modules/@pulumi/kubernetes" ] || npm install --silent --prefix "$DIR/sdk" --ignore-scripts @pulumi/kubernetes@4
# Both must use the same copy of @pulumi/pulumi as the program.
rm -rf "$DIR/sdk/node_modules/@pulumi/pulumi"

cd "$W"
src=$(go mod download -json "github.com/pulumi/pulumi-terraform-bridge/v3@v$BRIDGE" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')
cp -r --no-preserve=mode "$src/." .
install -D "$HERE/plugin.go" dynamic/lab/main.go
CGO_ENABLED=0 go build -buildvcs=false -trimpath -ldflags "-s -w -X main.version=$SDK" -o "$DIR/bin/pulumi-resource-aws" ./dynamic/lab
