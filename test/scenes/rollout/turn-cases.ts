/** The order within one node's turn, and what a turn remembers (safety.md 36). */
import assert from "node:assert/strict";
import { secret } from "@pulumi/pulumi";
import type { MaintenanceArgs } from "pulumi-mke";
import { RESOURCES } from "../../world/sim";
import { StatusError } from "../../world/sim/servers/api-request";
import { isRestart } from "../../world/support/upgrade";
import type { Fleet, RolloutCase } from "../../world/engine/fleet";
import { addSystemPods, assertRolledOut, DAMAGES, harmOnInterruption, isInterruption } from "../../world/engine/harm";

const all = { timeouts: { ready: 40 } };
const ONE = { controllers: ["c1"], workers: ["w1"], all };
const TWO = { ...ONE, workers: ["w1", "w2"] };
const FILE = "/etc/sysctl.d/90-tuning.conf";
const NO_ADDRESS = DAMAGES["pods get no address"];

const patch = (more: Partial<MaintenanceArgs> = {}) =>
    ({ maintenance: { id: "jan", commands: ["echo patch"], reboot: "always", ...more } }) as const;

/** The cordons, commands, restarts and reboots of one node, in order. */
function stepsOn({ sim }: Fleet, name: string): string[] {
    return sim.events.flatMap((event) => {
        const { detail, host, values = {} } = event;
        if (isInterruption(event)) return host === name ? (values["COMMAND"] ?? values["ACTION"] ?? detail) : [];
        const [, cordon] = /"unschedulable":(\w+)/.exec(values["body"] ?? "") ?? [];
        return cordon === undefined || !detail.includes(`/nodes/${name}`)
            ? []
            : cordon === "true"
              ? "cordon"
              : "uncordon";
    });
}

const CASES: readonly RolloutCase[] = [
    {
        title: "reports each node's duration without its time in the queue @long",
        start: { controllers: ["c1"], workers: ["w1", "w2", "w3"] },
        async play(fleet) {
            const began = performance.now();
            await fleet.up({ pool: { restartTriggers: [1] } });
            const seconds = [...fleet.log.matchAll(/updated after ([\d.]+) s/g)].map(([, text]) => Number(text));
            assert.equal(seconds.length, 3);
            assert.ok(
                seconds.reduce((sum, one) => sum + one) < (1.3 * (performance.now() - began)) / 1000,
                String(seconds),
            );
        },
    },
    {
        title: "counts a worker against maxUnavailable only for a change that restarts it",
        start: { controllers: ["c1"], workers: ["w1"], pool: { maxUnavailable: 1 } },
        async play(fleet) {
            const counted = new Set<string>();
            fleet.sim.onEvent((event) => {
                const leases = fleet.sim.cluster.store.list(RESOURCES.leases);
                if (leases.some(({ metadata }) => metadata.name.startsWith("pulumi-mke-away-")))
                    counted.add(isRestart(event) ? "restart" : "other");
            });
            const pool = { maxUnavailable: 1, taints: ["a=b:PreferNoSchedule"] };
            await fleet.up({ pool });
            assert.equal(counted.size, 0);
            await fleet.up({ pool: { ...pool, installFlags: ["--debug"] } });
            assert.ok(counted.has("restart"));
        },
    },
    {
        title: "applies a setting and a maintenance between one cordon and one uncordon",
        start: TWO,
        async play(fleet) {
            await fleet.converge({ pool: { ...patch({ verify: ["echo verify"] }), environment: { GOGC: "80" } } });
            assert.deepEqual(stepsOn(fleet, "w1"), [
                "cordon",
                "echo patch",
                "restart",
                "reboot",
                "uncordon",
                "echo verify",
            ]);
        },
    },
    {
        title: "gives a node that is held back none of its changes, and a refresh keeps its drift",
        start: TWO,
        async play(fleet) {
            const hosts = TWO.workers.map((name) => Object.assign(fleet.sim.getHost(name), { bootSeconds: Infinity }));
            const pool = { ...patch({ rebootTimeout: 60 }), files: { [FILE]: { content: "bad" } } };
            assert.match(await fleet.tryUp({ pool }), /rebootTimeout/);
            const { name, files } = hosts.find(({ powered }) => powered) ?? assert.fail("both hosts are down");
            await fleet.stack.refresh();
            assert.deepEqual(
                [files.exists(FILE), fleet.outputsOf(`pool-n${name.slice(1)}`)["drift"]],
                [false, ["maintenance pending"]],
            );
        },
    },
    {
        title: "checks a file that the commands may create after them, and uncordons the node if it is missing",
        start: ONE,
        async play(fleet) {
            const k0sConfig = { spec: { api: { extraArgs: { "audit-policy-file": "/etc/audit.yaml" } } } };
            const error = await fleet.tryUp({ plane: { ...patch(), k0sConfig } });
            assert.match(error, /missing files/);
            assert.doesNotMatch(error, /Nothing was changed/);
            assert.deepEqual(stepsOn(fleet, "c1"), ["cordon", "echo patch", "uncordon"]);
            await fleet.converge({ plane: { ...patch({ commands: ["touch /etc/audit.yaml"] }), k0sConfig } });
        },
    },
    {
        title: "runs the commands of a new ID on the node that a patch left NotReady",
        start: TWO,
        async play(fleet) {
            fleet.once(
                ({ detail }) => detail === "power off",
                ({ host = "" }) => fleet.sim.getHost(host).missingImages.add("nllb"),
            );
            assert.match(await fleet.tryUp({ pool: patch() }), /under a new `maintenance.id`/);
            await fleet.wait();
            fleet.once(
                ({ detail }) => detail === "run-command",
                ({ host = "" }) => fleet.sim.getHost(host).missingImages.clear(),
            );
            await fleet.up({ pool: patch({ id: "undo" }) });
            await assertRolledOut(fleet, { pool: patch({ id: "undo" }) });
        },
    },
    {
        title: "removes the file that broke a node before it restarts the node for a revert",
        start: TWO,
        async play(fleet) {
            const { sim } = fleet;
            addSystemPods(sim);
            sim.onEvent((event) => {
                if (isInterruption(event))
                    NO_ADDRESS.set(sim.getHost(event.host ?? ""), sim.getHost(event.host ?? "").files.exists(FILE));
            });
            assert.match(
                await fleet.tryUp({ pool: { restartTriggers: ["1"], files: { [FILE]: { content: "bad" } } } }),
                NO_ADDRESS.error,
            );
            await fleet.up();
            await assertRolledOut(fleet, {});
        },
    },
    {
        title: "holds other pools back after a failure, also after a revert, until the override names the node",
        start: { ...ONE, others: ["w2"] },
        async play(fleet) {
            addSystemPods(fleet.sim);
            harmOnInterruption(fleet.sim, ["w1"], NO_ADDRESS);
            const [, name = ""] = /PULUMI_MKE_ACCEPT_DEGRADED=(\S+)/.exec(await fleet.tryUp({ pool: patch() })) ?? [];
            const restart = { all: { restartTriggers: ["1"] } };
            for (const program of [{}, restart]) assert.match(await fleet.tryUp(program), NO_ADDRESS.error);
            await fleet.up(restart, { targets: ["other-n1"] });
            assert.deepEqual(stepsOn(fleet, "w2"), []);
            await fleet.up(restart, { env: { PULUMI_MKE_ACCEPT_DEGRADED: name } });
            assert.deepEqual(stepsOn(fleet, "w2"), ["restart"]);
            await assertRolledOut(fleet, restart);
        },
    },
    {
        title: "continues once the failed node has been removed",
        start: TWO,
        async play(fleet) {
            addSystemPods(fleet.sim);
            harmOnInterruption(fleet.sim, ["w2"], NO_ADDRESS);
            assert.match(await fleet.tryUp({ pool: patch() }, { targets: ["pool-n2"] }), NO_ADDRESS.error);
            // Pulumi deletes last, so this run still defers the other node.
            await fleet.up({ workers: ["w1"], pool: patch() });
            await fleet.converge({ workers: ["w1"], pool: patch() });
            assert.equal(fleet.sim.getHost("w1").bootCount, 1);
        },
    },
    {
        title: "requires nothing that failed before the change, nor a DaemonSet that was deleted during it",
        start: ONE,
        async play(fleet) {
            const { sim } = fleet;
            addSystemPods(sim);
            for (const what of ["no traffic arrives", "the kubelet is unreachable", "kube-proxy fails"] as const)
                DAMAGES[what].set(sim.getHost("w1"), true, sim);
            fleet.once(isInterruption, () => {
                sim.cluster.store.delete(RESOURCES.daemonSets, "calico-node", "calico-system");
                sim.cluster.store.delete(RESOURCES.pods, "calico-node-w1", "calico-system");
            });
            await fleet.converge({ pool: patch() });
        },
    },
    {
        title: "waits for a command that outlived its connection, and repeats it and reboots only in the next run",
        start: ONE,
        async play(fleet) {
            const { sim } = fleet;
            const w1 = sim.getHost("w1");
            fleet.once(isInterruption, () => {
                w1.commandRunsUntil = sim.now + 120;
                sim.world.disconnect(w1);
                fleet.once(
                    ({ detail }) => detail === "reboot",
                    () => (w1.bootSeconds = sim.now < w1.commandRunsUntil ? Infinity : 45),
                );
            });
            assert.match(await fleet.tryUp({ pool: patch() }), /may have run, so this run does not repeat it/);
            assert.ok(sim.now >= w1.commandRunsUntil, "the run ended before the command");
            assert.doesNotMatch(stepsOn(fleet, "w1").join(), /reboot/);
            await fleet.converge({ pool: patch() });
            assert.match(stepsOn(fleet, "w1").join(), /echo patch,reboot$/);
        },
    },
    {
        title: "retries the uncordon while a webhook fails",
        start: TWO,
        async play(fleet) {
            const { sim } = fleet;
            let [failures, until] = [0, 0];
            fleet.once(
                ({ detail }) => detail === "power on",
                () => (until = sim.now + 60),
            );
            sim.cluster.admission = (kind) => {
                if (kind !== RESOURCES.nodes || sim.now > until) return;
                failures += 1;
                throw new StatusError(500, "InternalError", "failed calling webhook");
            };
            await fleet.converge({ pool: patch() });
            assert.ok(failures > 1);
        },
    },
    {
        title: "repairs a Node that is deleted during the reboot, and reports a host name that changes",
        start: ONE,
        async play(fleet) {
            const { sim } = fleet;
            addSystemPods(sim);
            fleet.once(
                ({ detail }) => detail === "power off",
                () => sim.cluster.store.delete(RESOURCES.nodes, "w1"),
            );
            await fleet.converge({ pool: patch() });
            fleet.once(
                ({ detail }) => detail === "power off",
                () => (sim.getHost("w1").hostName = "ip-21"),
            );
            assert.match(await fleet.tryUp({ pool: patch({ id: "feb" }) }), /renamed to ip-21/);
        },
    },
    {
        title: "announces the outage of the only controller and backs it up, and warns of a reboot without a drain",
        start: ONE,
        async play(fleet) {
            await fleet.up({ all: patch() });
            assert.match(
                fleet.log,
                /cp-n1: warning: this is the only controller[^]*before-reboot[^]*cp-n1: running the maintenance/,
            );
            assert.match(fleet.log, /pool-n1: warning: the node is not drained, because no other Node/);
        },
    },
    {
        title: "warns of the workers that depend on a controller that reboots",
        start: { ...ONE, controllers: ["c1", "c2", "c3"] },
        isUnbalanced: true,
        async play(fleet) {
            await fleet.up({ plane: patch() });
            assert.deepEqual(fleet.log.match(/^\S+(?= warning: .*worker w1)/gm), ["cp-n1:"]);
        },
    },
    {
        title: "reboots nothing for an ID that returns, not even a node that joined meanwhile",
        start: { ...ONE, pool: patch() },
        async play(fleet) {
            const { workers } = TWO;
            await fleet.up({ pool: {} });
            await fleet.up();
            assert.match(
                await fleet.tryUp({ workers, pool: patch({ id: "feb", commands: ["exit 1"] }) }),
                /commands\[0\] failed/,
            );
            await fleet.converge({ workers });
            const boots = () => workers.map((name) => fleet.sim.getHost(name).bootCount);
            assert.deepEqual(boots(), [0, 0]);
            await fleet.converge({ workers, pool: patch({ id: "mar" }) });
            assert.deepEqual(boots(), [1, 1]);
        },
    },
    {
        title: "logs the output of plain commands, but not that of a secret one, also in a delete",
        start: TWO,
        async play(fleet) {
            await fleet.up({ pool: patch({ reboot: "never" }) });
            assert.match(fleet.log, /commands\[0\]: patch/);
            const commands = [secret("echo example-key")];
            const pool = { ...patch({ id: "feb", reboot: "never", commands }), hooks: { beforeRemove: commands } };
            await fleet.up({ pool });
            assert.match(fleet.log, /commands\[0\]: \(output withheld/);
            await fleet.up({ workers: ["w1"], pool });
            assert.match(fleet.log, /beforeRemove\[0\]: …$/m);
        },
    },
];

export const TURN_CASES = CASES.map((one, at) => (at === 0 ? one : { ...one, title: `${one.title} @long` }));
