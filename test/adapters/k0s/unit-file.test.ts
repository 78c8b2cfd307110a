import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseServiceArgs, type InitSystem, replaceServiceArgs } from "../../../provider/adapters/k0s/unit-file";

/** As k0s 1.36.3 writes it, with a line of somebody's. */
const SYSTEMD = `[Unit]
Description=k0s - Zero Friction Kubernetes
ConditionFileIsExecutable=/usr/local/bin/k0s

[Service]
StartLimitInterval=5
ExecStart=/usr/local/bin/k0s worker --data-dir=/var/lib/k0s --kubelet-extra-args=--v=2\\x20--node-ip=10.0.0.1 --token-file=/etc/k0s/k0stoken
Environment="HTTPS_PROXY=http://proxy:3128"

RestartSec=10
# ours
Restart=always
`;

const OPENRC = `#!/sbin/openrc-run
supervisor=supervise-daemon
command=/usr/local/bin/k0s
command_args="'worker' '--data-dir=/var/lib/k0s' '--kubelet-extra-args=--v=2 --node-ip=10.0.0.1' '--token-file=/etc/k0s/k0stoken' "
name=$(basename $(readlink -f $command))
`;

const ARGS = [
    "worker",
    "--data-dir=/var/lib/k0s",
    "--kubelet-extra-args=--v=2 --node-ip=10.0.0.1",
    "--token-file=/etc/k0s/k0stoken",
];

const MORE = [...ARGS.slice(0, 3), `--a=50% of "it" \\ $x`, "--kubelet-extra-args=--x y"];

for (const [init, file] of [
    ["systemd", SYSTEMD],
    ["openrc", OPENRC],
] as const satisfies readonly [InitSystem, string][]) {
    describe(`the definition of a service for ${init}`, () => {
        it("yields all of its arguments", () => assert.deepEqual(parseServiceArgs(file, init), ARGS));

        it("is unchanged if its arguments are unchanged", () =>
            assert.equal(replaceServiceArgs(file, init, ARGS).trim(), file.replace(` "\n`, `"\n`).trim()));

        it("changes in only one line if its arguments change", () => {
            const changed = replaceServiceArgs(file, init, [...ARGS, "--debug=true"]);
            const lines = changed.split("\n").filter((line) => !file.split("\n").includes(line));
            assert.equal(lines.length, 1);
            assert.deepEqual(parseServiceArgs(changed, init), [...ARGS, "--debug=true"]);
        });

        it("is not edited if it has several commands or a line continuation", () => {
            const line = file.split("\n").find((one) => one.includes("--token-file")) ?? "";
            assert.equal(parseServiceArgs(`${file}\n${line}\n`, init), undefined);
            assert.equal(parseServiceArgs("", init), undefined);
            if (init === "systemd")
                assert.equal(parseServiceArgs("ExecStart=/usr/local/bin/k0s \\\n worker\n", init), undefined);
        });
    });
}

describe("an argument with special characters", () => {
    it("survives a round trip through the service file", () => {
        const more = [...MORE, "--b=it's $(touch x) `y`"];
        assert.deepEqual(parseServiceArgs(replaceServiceArgs(SYSTEMD, "systemd", more), "systemd"), more);
        assert.deepEqual(parseServiceArgs(replaceServiceArgs(OPENRC, "openrc", more), "openrc"), more);
    });
});
