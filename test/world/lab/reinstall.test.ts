/** Tests changes to the install flags and k0s configuration of running nodes, and their rollback. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, eventually, waitForStableNodes } from "./checks";
import { jsonPath, listEtcdMembers } from "./inspect";
import { describeOnLab, type DesiredNodes } from "./lab";
import { c1, c2, c3, CONTROLLER_FLAGS, type Machine, runOn, w1, WORKER_FLAGS } from "./machines";

const NODES = { controllers: [c2, c3], workers: [w1] };
const NEW_CONTROLLER_INPUTS = {
    installFlags: [...CONTROLLER_FLAGS, "--kubelet-extra-args=--max-pods=100", "--debug"],
    k0sConfig: { spec: { controllerManager: { extraArgs: { "node-monitor-period": "4s" } } } },
};
const NEW_WORKER_INPUTS = {
    installFlags: [...WORKER_FLAGS, "--kubelet-extra-args=--max-pods=100"],
    taints: ["lab/reinstall=yes:PreferNoSchedule"],
};

/** Returns the nodes with their new settings, and with these overrides for the controllers. */
function reconfigured(overrides: DesiredNodes["controllerInputs"] = {}): DesiredNodes {
    return { ...NODES, controllerInputs: { ...NEW_CONTROLLER_INPUTS, ...overrides }, workerInputs: NEW_WORKER_INPUTS };
}

describeOnLab("changing the settings of running nodes", (lab) => {
    it("joins two controllers and a worker, and then edits one systemd unit manually", async () => {
        await lab().up(NODES);
        await runOn(c2, `sed -i '/^RestartSec=/i Environment="LAB=theirs"' /etc/systemd/system/k0scontroller.service`);
        const dropIns = "/etc/systemd/system/k0scontroller.service.d";
        await runOn(c2, `mkdir -p ${dropIns}`);
        await runOn(c2, `printf '[Service]\\nLimitNPROC=99999\\n' > ${dropIns}/lab.conf`);
        await runOn(c2, "systemctl daemon-reload");
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
        await waitForStableNodes(c1);
    });

    it("restarts the nodes with their new flags, one controller at a time, and keeps the etcd members", async () => {
        const members = await listEtcdMembers(c1);
        const output = await lab().outputDuring(async () => {
            assert.deepEqual((await lab().up(reconfigured())).changes, { same: 1, update: 3 });
        });
        const ids = (list: typeof members): string[] => list.map(({ id }) => id).sort();
        assert.deepEqual(ids(await listEtcdMembers(c1)), ids(members));
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
        for (const machine of [c2, c3, w1]) {
            assert.match(await commandLineOf(machine, "pgrep -x kubelet | head -n 1"), /--max-pods=100/);
            assert.match(await k0sCommandLine(machine), /--token-file=\/etc\/k0s\/k0stoken/);
        }
        for (const machine of [c2, c3]) {
            assert.match(await k0sCommandLine(machine), /--debug=true/);
            // Linux truncates the process name of kube-controller-manager, which may start after the Node is Ready.
            const findManager = "pgrep -x kube-controller | head -n 1";
            await eventually(60, async () =>
                assert.match(await commandLineOf(machine, findManager), /node-monitor-period=4s/),
            );
        }
        const service = await runOn(c2, "systemctl show k0scontroller -p Environment -p LimitNPROC -p UnitFileState");
        assert.match(service, /LAB=theirs/);
        assert.match(service, /LimitNPROC=99999/);
        assert.match(service, /UnitFileState=enabled/);
        assert.match(await taintsOf(w1), /lab\/reinstall=yes:PreferNoSchedule/);
        const [first, second] = [c2, c3].map(({ name }) => restartSpan(output, name));
        assert.ok(first !== undefined && second !== undefined);
        assert.ok(first.end < second.begin || second.end < first.begin, "the controllers' restarts overlap");
    });

    it("changes nothing when run again, even if a flag is spelled differently", async () => {
        const invocationIds = await Promise.all([c2, c3, w1].map(invocationId));
        assert.deepEqual((await lab().up(reconfigured())).changes, { same: 4 });
        const installFlags = NEW_CONTROLLER_INPUTS.installFlags.map((flag) =>
            flag === "--debug" ? "--debug=true" : flag,
        );
        assert.deepEqual((await lab().up(reconfigured({ installFlags }))).changes, { same: 4 });
        assert.deepEqual(await lab().engine.refresh(), { same: 4 });
        assert.deepEqual(await Promise.all([c2, c3, w1].map(invocationId)), invocationIds);
    });

    it("refuses settings that k0s rejects, before any restart", async () => {
        const invocationIds = await Promise.all([c2, c3].map(invocationId));
        const installFlags = [...NEW_CONTROLLER_INPUTS.installFlags, "--no-such-flag"];
        assert.match(await lab().failingUp(reconfigured({ installFlags })), /unknown flag: --no-such-flag/);
        const k0sConfig = { spec: { network: { podCIDR: "no network" } } };
        assert.match(await lab().failingUp(reconfigured({ k0sConfig })), /does not accept these settings.*podCIDR/i);
        assert.deepEqual(await Promise.all([c2, c3].map(invocationId)), invocationIds);
        assert.deepEqual((await lab().up(reconfigured())).changes, { same: 4 });
    });

    it("rolls back a worker whose kubelet does not start with the new flags", async () => {
        const installFlags = [...WORKER_FLAGS, "--kubelet-extra-args=--no-such-flag"];
        const workerInputs = { ...NEW_WORKER_INPUTS, installFlags, timeouts: { ready: 90 } };
        assert.match(
            await lab().failingUp({ ...reconfigured(), workerInputs }),
            /nothing listens on port 10250.*Its old settings were restored, and k0s runs with them/s,
        );
        assert.match(await k0sCommandLine(w1), /--max-pods=100/);
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
    });

    it("reverts all settings when they are removed from the program", async () => {
        await lab().up(NODES);
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
        for (const machine of [c2, c3, w1]) assert.doesNotMatch(await k0sCommandLine(machine), /max-pods|--debug/);
        assert.doesNotMatch(await runOn(c2, "cat /etc/k0s/k0s.yaml"), /node-monitor-period/);
        assert.doesNotMatch(await taintsOf(w1), /lab\/reinstall/);
        assert.deepEqual(await lab().engine.refresh(), { same: 4 });
    });
});

/** Returns the command line of the process whose PID the shell command `findPid` prints. */
function commandLineOf(machine: Machine, findPid: string): Promise<string> {
    return runOn(machine, `cat /proc/$(${findPid})/cmdline | tr '\\0' ' '`);
}

/** Throws if k0s is not running, so that a check for the absence of a flag cannot pass without a process. */
async function k0sCommandLine(machine: Machine): Promise<string> {
    const findPid = "systemctl show -p MainPID --value k0scontroller k0sworker | grep -v '^0$' | grep .";
    const commandLine = await commandLineOf(machine, findPid);
    assert.match(commandLine, /k0s (controller|worker) /);
    return commandLine;
}

/** Returns the systemd invocation ID, which changes each time k0s starts. */
function invocationId(machine: Machine): Promise<string> {
    return runOn(machine, "systemctl show k0scontroller k0sworker -p InvocationID --value");
}

function taintsOf({ name }: Machine): Promise<string> {
    return jsonPath(c1, `node ${name}`, "{range .spec.taints[*]}{.key}={.value}:{.effect} {end}");
}

/** Returns the offsets in the output at which a controller's restart begins and ends. */
function restartSpan(output: string, name: string): { readonly begin: number; readonly end: number } | undefined {
    const begin = output.search(` ${name} .*restarting k0s …`);
    const length = output.slice(begin).search(` ${name} .*waiting for the Node … `);
    return begin < 0 || length < 0 ? undefined : { begin, end: begin + length };
}
