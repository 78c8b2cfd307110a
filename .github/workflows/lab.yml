# Adopts, joins, refreshes and removes nodes of a released k0s on lab machines (test/world/lab/README.md).
name: Lab
on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:
permissions:
  contents: read
env:
  K0S_VERSION: v1.37.4+k0s.0
jobs:
  released-k0s:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    defaults:
      run: { shell: bash }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v6
        with: { node-version: 26, cache: npm }
      - uses: actions/setup-go@v6
        with: { go-version: "1.27", cache: false }
      - name: Install the lab's tools
        run: |
          sudo apt-get update
          sudo apt-get install -y systemd-container mmdebstrap debian-archive-keyring openssh-client openssh-server
          npm ci
          npm run -s build
          node dist/test/world/support/find-pulumi.js || bash test/world/tools/build-pulumi.sh ~/.pulumi/bin
          bash test/world/lab/components.sh "$RUNNER_TEMP/bin" etcdctl
      - name: Download k0s and verify its checksum
        working-directory: ${{ runner.temp }}
        run: |
          release="https://github.com/k0sproject/k0s/releases/download/$K0S_VERSION" asset="k0s-$K0S_VERSION-amd64"
          curl -fsSL --retry 3 -o "$asset" "$release/$asset"
          curl -fsSL --retry 3 "$release/sha256sums.txt" | sha256sum --check --ignore-missing
          install "$asset" k0s
      - name: Run the scene
        run: |
          # Docker makes the runner drop forwarded packets, which can include those between the machines.
          sudo iptables -I FORWARD -i mkelab0 -o mkelab0 -j ACCEPT
          sudo env "HOME=$HOME" "PATH=$PATH" "K0S_BINARY=$RUNNER_TEMP/k0s" "LAB_BIN=$RUNNER_TEMP/bin" \
            npm run test:lab -- bound-address | tee lab.log
          # A lab that lacks a prerequisite is skipped, and exits with 0.
          grep -F "k0s $K0S_VERSION passed" lab.log
