import assert from "node:assert/strict";
import { join } from "node:path";
import { before, describe, it } from "mocha";
import { parseHostProbe } from "../../../provider/adapters/host/probe";
import type { ScriptVariables } from "../../../provider/adapters/host/script-protocol";
import { resetScriptVariables } from "../../../provider/adapters/host/script-variables";
import { runStepsInNamespace } from "../../world/support/namespace";
import { findBinary } from "../../world/support/server-process";
import { skipWithout } from "../../world/support/prerequisites";

const K0S = "/var/lib/bin/k0s";
const DIRS = resetScriptVariables({ dataDir: "/var/lib/k0s" }, "here");
const FLAGS = [
    "--data-dir=/var/lib/k0s",
    "--kubelet-extra-args=--v=2 --node-ip=10.0.0.1",
    '--a=$(touch /run/owned) `touch /run/owned` "b" \\ it\'s $HOME',
];

/** OpenRC as after a boot, and the services that k0s needs. */
const boot = (folder: string): string => `mount -t overlay overlay -o "lowerdir=${folder}:/usr" /usr
mount -t tmpfs tmpfs /sys/fs/cgroup
for state in daemons exclusive failed hotplugged inactive options scheduled started starting stopping tmp wasinactive; do
    mkdir -p /run/openrc/$state
done
echo default >/run/openrc/softlevel
mkdir -p /etc/runlevels/default; : >/etc/insserv.conf
for service in cgroups net; do
    printf '#!/sbin/openrc-run\\nstart() { :; }\\n' >/etc/init.d/$service
    chmod +x /etc/init.d/$service
done`;

/** Its \`install\` writes what k0s 1.36.3 does (pkg/install/linux_openrc.go); as a worker it says what it was started with, and runs. */
const PROGRAM = `mkdir -p /var/lib/bin
cat >${K0S} <<'EOT'
#!/bin/sh
if [ "$1" = worker ]; then
    printf '%s\\n' "$@" >/run/argv.new; mv /run/argv.new /run/argv
    exec sleep 600
fi
[ "$1" = install ] || exit 1
shift
{
    printf '#!/sbin/openrc-run\\nsupervisor=supervise-daemon\\ndescription="k0s - Zero Friction Kubernetes"\\n'
    printf 'command=%s\\ncommand_args="' "$0"
    printf "'%s' " "$@"
    printf '"\\nname=$(basename $(readlink -f $command))\\n'
    printf 'supervise_daemon_args="--stdout /var/log/\${name}.log --stderr /var/log/\${name}.err"\\n'
    printf 'depend() {\\n\\tneed cgroups\\n\\tneed net\\n\\tuse dns\\n\\tafter firewall\\n}\\n'
} >/etc/init.d/k0s$1
chmod +x /etc/init.d/k0s$1
EOT
chmod +x ${K0S}`;

describe("a host with OpenRC", () => {
    before(function () {
        skipWithout(this, "mount namespaces", "openrc");
    });

    it("has k0s installed, started with just these flags, restarted, stopped and removed @long", () => {
        const folder = join(findBinary("openrc/sbin/openrc-run") ?? "", "../..");
        const service = (ACTION: string) => ["service", { ACTION, SERVICE: "k0sworker" }] as const;
        const state = ["service-state", { SERVICE: "k0sworker" }] as const;
        const paths: ScriptVariables = { DATA_DIR: "/var/lib/k0s", K0S, KUBELET_ROOT_DIR: "", MARKER: "/none" };
        const argv = `tries=300
            until [ -e /run/argv ] || [ $tries = 0 ]; do sleep 0.1; tries=$((tries - 1)); done
            cat /run/argv; rm /run/argv`;
        const answers = runStepsInNamespace([
            boot(folder) + "\n" + PROGRAM,
            ["install-service", { K0S, ROLE: "worker", FLAGS: FLAGS.join("\n") }],
            ...[
                service("enable"),
                service("enable"),
                service("start"),
                service("start"),
                argv,
                state,
                ["probe", paths] as const,
            ],
            ...[
                service("restart"),
                argv,
                service("stop"),
                service("stop"),
                state,
                service("disable"),
                service("disable"),
            ],
            ["clean-up", { ...DIRS, K0S }],
            "ls -d /etc/init.d/k0s* /etc/runlevels/default/* /run/owned /var/lib/k0s 2>/dev/null || true",
        ]);
        const codes = answers.flatMap(({ exitCode }) => exitCode ?? []);
        assert.ok(
            codes.every((code) => code === 0),
            answers.map(({ stderr }) => stderr).join("\n"),
        );
        const said = answers.map((answer) => answer.stdout.trimEnd());
        const running = ["worker", ...FLAGS].join("\n");
        assert.deepEqual([said[6], said[10]], [running, running]);
        assert.deepEqual([said[7], said[13]], ["active running 0", "inactive dead 0"]);
        assert.deepEqual([said[16], said[17]], ["", ""], "nothing is left, and nothing else was run");
        const { init, units } = parseHostProbe(answers[8]?.stdout ?? "", "10.0.0.1", "/var/lib/k0s");
        const unit = { enabled: true, activeState: "active", subState: "running", restarts: 0 };
        assert.deepEqual([init, units.worker], ["openrc", { ...unit, args: [K0S, "worker", ...FLAGS] }]);
    });
});
