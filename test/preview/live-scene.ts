import assert from "node:assert/strict";
import { afterEach, beforeEach } from "mocha";
import { logInto } from "../../provider/basics/log";
import { check } from "../../provider/inputs/check";
import { withPoolConcurrency } from "../../provider/model/options/defaults";
import type { RawObject } from "../../provider/model/raw-object";
import type { NodeKind } from "../../provider/model/inputs";
import { previewLive } from "../../provider/preview/live";
import type { PlannedChange } from "../../provider/preview/planned-change";
import type { Run } from "../../provider/run/run";
import { computeDiff } from "../../provider/state/diff";
import { readNodeOutputs } from "../../provider/state/outputs";
import { RESOURCES, type Simulation, startSimulation } from "../world/sim";
import type { HostOptions } from "../world/sim/model/host";
import { checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { READ_ONLY_SCRIPTS } from "../world/support/read-only-scripts";
import { controller, newRun, worker } from "../world/support/provider";

/** Everything that clients wrote to hosts, the Kubernetes API or etcd since that event. */
export function writesSince(sim: Simulation, since: number): string[] {
    return sim.events
        .slice(since)
        .filter(({ kind, detail }) => kind.endsWith("-write") || (kind === "program" && !READ_ONLY_SCRIPTS.has(detail)))
        .map(({ kind, detail }) => `${kind} ${detail}`);
}

/** Adds a Ready pod with a local volume. Its budget requires `desiredHealthy` of two pods, of which one is healthy. */
export function addDatabase(sim: Simulation, nodeName: string, desiredHealthy: number, ownerKind = "ReplicaSet"): void {
    const { store } = sim.cluster;
    const metadata = { name: "db", namespace: "shop" };
    const owner = { apiVersion: "apps/v1", kind: ownerKind, name: "db", uid: "db", controller: true };
    store.create(RESOURCES.pods, {
        metadata: { ...metadata, name: "db-0", labels: { app: "db" }, ownerReferences: [owner] },
        spec: { nodeName, volumes: [{ name: "data", persistentVolumeClaim: { claimName: "db" } }] },
        status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
    });
    store.create(RESOURCES.claims, { metadata, spec: { volumeName: "disk" } });
    store.create(RESOURCES.volumes, { metadata: { name: "disk" }, spec: { local: { path: "/mnt/disk" } } });
    store.create(RESOURCES.budgets, {
        metadata,
        spec: { selector: { matchLabels: { app: "db" } } },
        status: { observedGeneration: 1, disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy, expectedPods: 2 },
    });
}

/** A simulated cluster with the controller c1, and one preview of it. Each previewed change is checked for writes. */
export class LiveScene {
    sim!: Simulation;
    private run!: Run;
    readonly state = new Map<string, RawObject>();

    constructor() {
        beforeEach(async () => {
            this.run = newRun();
            this.sim = await startSimulation({ speed: 30, flapNewNodes: false });
            this.host("c1");
            this.sim.bootstrapController("c1");
        });
        afterEach(async () => {
            this.state.clear();
            await this.sim.close();
        });
    }

    /** c2 gets the address 10.77.0.12, and w1 10.77.0.21. */
    host(name: string, options: Partial<HostOptions> = {}): string {
        const address = `10.77.0.${name.startsWith("c") ? 1 : 2}${name.slice(1)}`;
        return this.sim.addHost(name, { address, ...options }).address;
    }

    /** Adds running nodes to the cluster and the state, then starts a new run. */
    async adopt(names: readonly string[], more: RawObject = {}, hosts: Partial<HostOptions> = {}): Promise<void> {
        for (const name of names.filter((one) => one !== "c1")) {
            this.host(name, hosts);
            this.sim.addJoinedNode(name, kindOf(name) === "worker" ? "worker" : "controller+worker");
        }
        for (const name of names) {
            const provider = kindOf(name) === "worker" ? worker : controller;
            this.state.set(name, (await checkAndCreate(provider, this.program(name, more))).outs);
        }
        this.newRun();
    }

    newRun(): void {
        this.run = newRun();
    }

    program(name: string, more: RawObject = {}): RawObject {
        return nodeInputsFor(this.sim, name, { timeouts: { connect: 2 }, ...more });
    }

    /** Previews the resource with these inputs as the provider would, and returns what it printed. */
    preview(name: string, more: RawObject = {}): Promise<string> {
        const [kind, given, stored] = [kindOf(name), this.program(name, more), this.state.get(name)];
        const inputs = this.checked(kind, given);
        if (stored === undefined) return this.show({ action: "create", kind, inputs });
        const old = readNodeOutputs(stored);
        const result = computeDiff(stored, inputs);
        this.run.remember(stored);
        this.run.program.recordDiff(kind, old, inputs, result);
        const change = { kind, inputs, old };
        if (result.replaces.length === 0) return this.show({ action: "update", ...change });
        return this.show({ action: "replace", ...change, deletesFirst: result.deleteBeforeReplace });
    }

    /** Previews the delete of a resource, as seen by c1 with these inputs. */
    previewDelete(name: string, more: RawObject = {}): Promise<string> {
        const { owner, host } = this.program(name) as { owner: string; host: string };
        const remainingNodeInputs = this.checked("controller", this.program("c1", more));
        return this.show({ action: "delete", kind: kindOf(name), owner, host, remainingNodeInputs });
    }

    private checked(kind: NodeKind, written: RawObject): RawObject {
        const given = withPoolConcurrency(written);
        const { inputs, failures } = check(kind, given);
        assert.deepEqual(failures, []);
        this.run.program.recordCheck(kind, {}, given, inputs);
        return inputs;
    }

    private async show(change: PlannedChange): Promise<string> {
        const since = this.sim.events.length;
        const lines: string[] = [];
        logInto({ write: (line) => lines.push(line) });
        try {
            await previewLive(this.run, change);
            return lines
                .filter((line) => /^\S+: (live|warning): /.test(line))
                .join("")
                .trimEnd();
        } finally {
            logInto(undefined);
            assert.deepEqual(writesSince(this.sim, since), []);
        }
    }
}

function kindOf(name: string): NodeKind {
    return name.startsWith("c") ? "controller" : "worker";
}
