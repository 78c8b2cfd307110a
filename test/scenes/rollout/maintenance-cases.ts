/** Rolling maintenance (safety.md 34). */
import assert from "node:assert/strict";
import type { MaintenanceArgs } from "pulumi-mke";
import { CONTROL_PLANE_LEASE, LOCK_NAMESPACE } from "../../../provider/lock";
import { driftOf } from "../../../provider/model/drift";
import { describeDrift } from "../../../provider/model/drift-sentences";
import { MAINTENANCE_ANNOTATION } from "../../../provider/model/rollout/maintenance";
import { RESOURCES, type SimEvent } from "../../world/sim";
import { hostEntry, SimMke } from "../../world/sim/mke";
import type { KubeObject } from "../../world/sim/model/store";
import { NEXT_PATCH, runningVersion, upgradeLeftovers, upgradeTo } from "../../world/support/upgrade";
import type { Fleet, FleetProgram, RolloutCase } from "../../world/engine/fleet";

const THREE = ["c1", "c2", "c3"];
const WORKERS = ["w1", "w2"];
const PATCH = { id: "2027-01", commands: ["touch /etc/patched"], reboot: "always" } as const;

const everywhere = (more: Partial<MaintenanceArgs> = {}): Partial<FleetProgram> => ({
    all: { maintenance: { ...PATCH, ...more } },
});
const onWorkers = (more: Partial<MaintenanceArgs> = {}): Partial<FleetProgram> => ({
    pool: { maintenance: { ...PATCH, ...more } },
});

function hostsOf({ sim }: Fleet, matches: (event: SimEvent) => boolean): string[] {
    return sim.events.filter(matches).map(({ host = "" }) => host);
}

const isReboot = ({ detail }: SimEvent): boolean => detail === "reboot";
const rebooted = (fleet: Fleet): string[] => hostsOf(fleet, isReboot);
const patched = (fleet: Fleet): string[] => hostsOf(fleet, ({ values }) => values?.["COMMAND"] === PATCH.commands[0]);

/** The Nodes that are cordoned or hold the rollout back. */
function outOfService({ sim }: Fleet): string[] {
    return sim.cluster.store
        .list(RESOURCES.nodes)
        .filter(
            ({ spec, metadata }) =>
                spec?.["unschedulable"] === true || MAINTENANCE_ANNOTATION in (metadata.annotations ?? {}),
        )
        .map(({ metadata }) => metadata.name);
}

/** Records what is wrong at each command and each reboot. */
function watchTurns(fleet: Fleet, names: readonly string[]): string[] {
    const { sim } = fleet;
    const violations: string[] = [];
    sim.onEvent(({ detail, host = "" }) => {
        if (detail !== "reboot" && detail !== "run-command") return;
        const { etcd, store } = sim.cluster;
        const checks = {
            "beside a node that is down": names.some((name) => runningVersion(sim.getHost(name)) === undefined),
            "without being the only node out of service": outOfService(fleet).join() !== host,
            "without a drain": store.get(RESOURCES.pods, `app-${host}`, "default") !== undefined,
            "on the etcd leader": etcd.members.some(({ id, name }) => name === host && id === etcd.leaderId),
        };
        for (const [how, isTrue] of Object.entries(checks)) if (isTrue) violations.push(`${detail} on ${host} ${how}`);
    });
    return violations;
}

async function killAt(
    fleet: Fleet,
    moment: (event: SimEvent) => boolean,
    program: Partial<FleetProgram>,
): Promise<void> {
    fleet.once(moment, () => {
        fleet.stack.kill();
    });
    await fleet.tryUp(program);
}

export const MAINTENANCE_CASES: readonly RolloutCase[] = [
    {
        title: "drains, patches and reboots controllers one at a time, and then workers @long",
        start: { controllers: THREE, workers: WORKERS },
        async play(fleet) {
            const all = [...THREE, ...WORKERS];
            for (const name of all) fleet.sim.addPod(name, { name: `app-${name}` });
            const violations = watchTurns(fleet, all);
            await fleet.converge(everywhere());
            const order = rebooted(fleet);
            assert.deepEqual([order.slice(0, 3).sort(), order.slice(3).sort()], [THREE, WORKERS]);
            assert.deepEqual([patched(fleet), violations, outOfService(fleet)], [order, [], []]);
            assert.deepEqual(
                all.map((name) => fleet.sim.getHost(name).bootCount),
                [1, 1, 1, 1, 1],
            );
            fleet.sim.assertInvariants();
        },
    },
    {
        title: "maintains no node for an adoption, a join, other commands or an ID that it had before @long",
        start: { controllers: ["c1"], workers: ["w1"], ...everywhere() },
        async play(fleet) {
            const workers = WORKERS;
            await fleet.converge({ workers, ...everywhere({ commands: ["echo other"] }) });
            assert.deepEqual(rebooted(fleet), []);
            await fleet.converge({ workers, ...onWorkers({ id: "2027-02" }) });
            await fleet.converge({ workers });
            assert.deepEqual(rebooted(fleet).sort(), WORKERS);
        },
    },
    {
        title: "reboots only the hosts whose OS requires it",
        start: { controllers: ["c1"], workers: WORKERS },
        async play(fleet) {
            fleet.sim.getHost("w2").files.write("/run/reboot-required", "");
            await fleet.converge(onWorkers({ reboot: "if-required" }));
            assert.deepEqual([patched(fleet).sort(), rebooted(fleet)], [WORKERS, ["w2"]]);
        },
    },
    {
        title: "reboots a worker of an MKE cluster",
        start: { controllers: ["c1"], workers: ["w1"] },
        async play(fleet) {
            const { sim } = fleet;
            new SimMke(sim.cluster, [
                hostEntry(sim.getHost("c1").address),
                hostEntry(sim.getHost("w1").address, "worker"),
            ]);
            await fleet.converge(onWorkers());
            assert.deepEqual([rebooted(fleet), outOfService(fleet)], [["w1"], []]);
        },
    },
    {
        title: "keeps its lock while the only controller takes ten minutes to reboot",
        start: { controllers: ["c1"] },
        async play(fleet) {
            const { sim } = fleet;
            sim.getHost("c1").bootSeconds = 600;
            let lease: KubeObject | undefined;
            fleet.once(
                isReboot,
                () => (lease = sim.cluster.store.get(RESOURCES.leases, CONTROL_PLANE_LEASE, LOCK_NAMESPACE)),
            );
            await fleet.converge(everywhere());
            assert.ok(Number(lease?.spec?.["leaseDurationSeconds"]) > 600, "another stack could have taken the lock");
            assert.deepEqual([rebooted(fleet), runningVersion(fleet.sim.getHost("c1")) !== undefined], [["c1"], true]);
        },
    },
    {
        title: "stops at a failed command, reports it as drift, and resumes with that node",
        topic: "maintenance-failed",
        start: { controllers: ["c1"], workers: WORKERS },
        async play(fleet) {
            assert.match(
                await fleet.tryUp(onWorkers({ commands: ["exit 3"] })),
                /commands\[0\] failed[^]*#maintenance-failed/,
            );
            const [failed = "", ...others] = outOfService(fleet);
            const drift = () => fleet.outputsOf(`pool-n${failed.slice(1)}`)["drift"] as string[];
            assert.deepEqual(
                [others, rebooted(fleet), drift()],
                [[], [], [describeDrift(driftOf("maintenance-interrupted"))]],
            );
            await fleet.stack.refresh();
            assert.ok(drift().includes(describeDrift(driftOf("maintenance-interrupted"))));

            const other = WORKERS.find((name) => name !== failed) ?? "";
            await fleet.up(onWorkers(), { targets: [`pool-n${other.slice(1)}`] });
            assert.deepEqual(rebooted(fleet), []);
            await fleet.converge(onWorkers());
            assert.deepEqual([rebooted(fleet), outOfService(fleet)], [[failed, other], []]);
        },
    },
    {
        title: "returns a node to service without a reboot if its failed maintenance is removed",
        start: { controllers: ["c1"], workers: WORKERS },
        async play(fleet) {
            assert.match(await fleet.tryUp(onWorkers({ commands: ["exit 3"] })), /Removing `maintenance`/);
            await fleet.converge();
            await fleet.stack.refresh();
            assert.deepEqual([rebooted(fleet), outOfService(fleet), await fleet.run()], [[], [], []]);
        },
    },
    {
        title: "stops at a controller that does not come back, and does not reboot it again once it has @long",
        start: { controllers: THREE },
        async play(fleet) {
            const c1 = fleet.sim.getHost("c1");
            c1.bootSeconds = Infinity;
            assert.match(await fleet.tryUp(everywhere({ rebootTimeout: 120 })), /maintenance\.rebootTimeout/);
            assert.deepEqual(
                [rebooted(fleet), fleet.outputsOf("cp-n1")["drift"]],
                [["c1"], [describeDrift(driftOf("maintenance-interrupted"))]],
            );
            c1.powerOn();
            await fleet.converge(everywhere());
            assert.deepEqual([rebooted(fleet).sort(), patched(fleet).sort(), outOfService(fleet)], [THREE, THREE, []]);
            fleet.sim.assertInvariants();
        },
    },
    {
        title: "resumes a run that was killed while a controller was down for its reboot",
        start: { controllers: THREE, workers: ["w1"] },
        async play(fleet) {
            await killAt(fleet, ({ detail, host }) => detail === "power off" && host !== "c1", everywhere());
            assert.equal(rebooted(fleet).length, 2);
            await fleet.converge(everywhere());
            const all = [...THREE, "w1"];
            assert.deepEqual([rebooted(fleet).sort(), patched(fleet).sort(), outOfService(fleet)], [all, all, []]);
            fleet.sim.assertInvariants();
        },
    },
    {
        title: "does not repeat a maintenance that a killed run completed without storing it",
        start: { controllers: ["c1"], workers: ["w1"] },
        async play(fleet) {
            await killAt(fleet, () => rebooted(fleet).length > 0 && outOfService(fleet).length === 0, onWorkers());
            assert.equal(fleet.outputsOf("pool-n1")["maintenance"], undefined);
            await fleet.converge(onWorkers());
            assert.deepEqual([rebooted(fleet), patched(fleet)], [["w1"], ["w1"]]);
        },
    },
    {
        title: "repeats only a failed verification",
        start: { controllers: ["c1"], workers: ["w1"] },
        async play(fleet) {
            assert.match(await fleet.tryUp(onWorkers({ verify: ["exit 1"] })), /maintenance\.verify\[0\] failed/);
            await fleet.converge(onWorkers({ verify: ["touch /etc/verified"] }));
            assert.deepEqual([rebooted(fleet), fleet.sim.getHost("w1").files.exists("/etc/verified")], [["w1"], true]);
        },
    },
    {
        title: "defers the maintenance of a controller while another one is down",
        start: { controllers: THREE },
        async play(fleet) {
            fleet.sim.getHost("c3").stopService();
            await fleet.wait();
            await fleet.up(everywhere(), { targets: ["cp-n1"] });
            assert.deepEqual([patched(fleet), fleet.outputsOf("cp-n1")["drift"]], [[], ["maintenance pending"]]);
        },
    },
    {
        title: "drains a node once for an upgrade and a maintenance @long",
        start: { controllers: ["c1"], workers: WORKERS },
        async play(fleet) {
            const { sim } = fleet;
            await fleet.converge({ all: upgradeTo(sim, NEXT_PATCH), ...onWorkers() });
            const cordons = sim.events.filter(({ values }) => values?.["body"]?.includes('"unschedulable":true'));
            assert.equal(cordons.filter(({ detail }) => detail.includes("/nodes/w")).length, WORKERS.length);
            assert.deepEqual([rebooted(fleet).sort(), outOfService(fleet), upgradeLeftovers(sim)], [WORKERS, [], []]);
            for (const name of WORKERS) assert.equal(runningVersion(sim.getHost(name)), NEXT_PATCH);
        },
    },
];
