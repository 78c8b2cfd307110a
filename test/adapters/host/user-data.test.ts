import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { after, before, beforeEach, describe, it } from "mocha";
import { renderUserData } from "../../../provider/adapters/host/user-data";
import { shellQuote } from "../../../provider/basics/shell";
import type { WorkerTemplate } from "../../../provider/model/options/join-token";
import { sha256Hex } from "../../world/sim/model/checksum";
import { ISOLATE_MOUNTS } from "../../world/support/mount-isolation";
import { requireNamespaces } from "../../world/support/namespace";

const VERSION = "v1.36.3+k0s.2";
const [AMD64, ARM64] = [`k0s-${VERSION}-amd64`, `k0s-${VERSION}-arm64`] as const;
const TOKEN = "the-secret-token";
/** Prints its arguments, and any sign of the token in a process's command line or environment. */
const K0S = `#!/bin/sh
printf 'arg %s\\n' "$@"
cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null | grep -a -o 'the-secret-toke[n]'
touch /etc/systemd/system/k0sworker.service
`;
const SHA256 = sha256Hex(Buffer.from(K0S));

describe("a join token's user data", function () {
    this.timeout("1m");
    let requests: string[];
    let failures: number;
    const server = createServer(({ url = "" }, response) => {
        const file = decodeURIComponent(url).replace(`/${VERSION}/`, "");
        response.statusCode = requests.push(file) <= failures ? 503 : 200;
        response.end(file === "sha256sums.txt" ? `${"0".repeat(64)} *${AMD64}.exe\n${SHA256} *${AMD64}\n` : K0S);
    });
    before(requireNamespaces);
    before(() => once(server.listen(0, "127.0.0.1"), "listening"));
    beforeEach(() => ([requests, failures] = [[], 0]));
    after(() => server.close());

    function render(inputs: Partial<WorkerTemplate> = {}, checksums?: Record<string, string>): string {
        const mirror = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
        const k0s = { installPath: "/srv/bin/k0s", mirror, ...(checksums && { checksums }) };
        const template = { k0s, labels: {}, taints: [], installFlags: [], environment: {}, dataDir: "/var/lib/k0s" };
        return renderUserData({ ...template, ...inputs }, { k0sVersion: VERSION, clusterFlags: [] }, TOKEN);
    }

    /** Runs the script on a machine with a fake systemd, and returns all output. */
    function boot(
        script: string,
        { machine = "x86_64", joins = true, shell = "sh", afterwards = "" } = {},
    ): Promise<string> {
        const child = spawn("unshare", ["--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-s"], {
            env: { PATH: process.env["PATH"] },
        });
        child.stdin.end(`exec 2>&1
${ISOLATE_MOUNTS}
mkdir -p /run/systemd/system
fake() { printf '#!/bin/sh\\n%s\\n' "$2" >/run/fake/$1; chmod +x /run/fake/$1; }
fake sleep :
fake uname 'echo ${machine}'
fake systemctl '${joins ? "echo joined >/var/lib/k0s/kubelet.conf" : ":"}'
printf %s ${shellQuote(script)} >/run/user-data
run() { ${shell} /run/user-data </dev/null || echo "exit $?"; }
run
${afterwards}`);
        return text(child.stdout);
    }

    it("retries downloads, passes user text literally, hides the token and installs only once", async () => {
        failures = 6;
        const flag = '--profile=it\'s $(echo a) `echo b` \\ "c"\t# d';
        const script = render({
            labels: { a: "b" },
            taints: ["c:NoSchedule"],
            installFlags: [flag],
            environment: { A: "it's" },
        });
        const afterwards = `run; stat -c %a /etc/k0s/k0stoken; wc -c </etc/k0s/k0stoken; cat $(sed -n 's/^EnvironmentFile=-*//p' /etc/systemd/system/k0sworker.service.d/*) | grep -c ^A=`;
        const [retry, ...lines] = (await boot(script, { afterwards })).trim().split("\n");
        const args = [
            "install",
            "worker",
            "--data-dir=/var/lib/k0s",
            "--token-file=/etc/k0s/k0stoken",
            "--labels=a=b",
            "--taints=c:NoSchedule",
            flag,
        ];
        assert.match(retry ?? "", /503/);
        assert.deepEqual(lines, [
            ...args.map((arg) => `arg ${arg}`),
            "pulumi-mke: joined",
            "pulumi-mke: joined",
            "600",
            String(TOKEN.length),
            "1",
        ]);
        assert.deepEqual(requests.slice(failures), ["sha256sums.txt", AMD64]);
    });

    it("installs the machine's architecture with an explicit checksum", async () => {
        assert.match(await boot(render({}, { [ARM64]: SHA256 }), { machine: "aarch64", shell: "bash" }), /joined\n$/);
        assert.deepEqual(requests, [ARM64]);
    });

    it("installs nothing if the checksum is wrong or missing", async () => {
        const afterwards = "ls -A /srv/bin 2>/dev/null";
        const wrong = render({}, { [AMD64]: "0".repeat(64) });
        assert.match(await boot(wrong, { afterwards }), /^sha256 of the download[^]*exit 1\n$/);
        for (const script of [wrong, render()])
            assert.match(await boot(script, { machine: "aarch64", afterwards }), /does not list .*arm64\nexit 1\n$/);
    });

    it("registers under the name that nodeNameCommand prints, and keeps the other flags", async () => {
        const installFlags = ["--kubelet-extra-args=--v=2", "--debug"];
        const output = await boot(render({ nodeNameCommand: "echo 'IP-1'.$(echo ec2).internal # a", installFlags }));
        assert.match(
            output,
            /--debug\narg --kubelet-extra-args=--v=2 --hostname-override=ip-1.ec2.internal\n.*joined\n$/,
        );
    });

    it("installs no service unless nodeNameCommand succeeds and prints one name", async () => {
        for (const nodeNameCommand of ["echo a; false", "true", "echo a --v=9", "echo a; echo b"])
            assert.match(await boot(render({ nodeNameCommand })), /^pulumi-mke: nodeNameCommand .*\nexit 1\n$/);
    });

    it("fails if the kubelet gets no certificate", async () => {
        assert.match(await boot(render(), { joins: false }), /not joined after 10 minutes.*\nexit 1\n$/);
    });
});
