import assert from "node:assert/strict";
import type { CustomResourceOptions } from "@pulumi/pulumi";
import type { Deployment, PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControllerNode, MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerNode, MkeWorkerPool } from "pulumi-mke";
import { REMOVE_UNREACHABLE_ENV } from "../../../provider/model/program/intent";
import { RESOURCES } from "../../world/sim";
import { failFast } from "../../world/sim/fail-fast";
import type { EndToEndScene, SceneOptions } from "../../world/support/engine-scene";

/** Machines by key, or as a list. */
type Hosts = Readonly<Record<string, string>> | string[];

export interface Layout {
    readonly controllers: Hosts;
    readonly workers?: Hosts;
    /** Plain resources instead of components. */
    readonly plain?: true;
    readonly onUnreachable?: "remove-from-cluster";
    readonly plane?: Partial<MkeControlPlaneArgs>;
    /** Resource options of controllers, by key. */
    readonly opts?: Readonly<Record<string, CustomResourceOptions>>;
}

export const PERMITTED = { onUnreachable: "remove-from-cluster" } as const;
export const ABC = { a: "c1", b: "c2", c: "c3" };

const MACHINES = ["c2", "c3", "c4", "c5", "c6", "c7", "c8", "c9", "c10", "w1", "w2", "w3", "w4"];

/** A stack that has adopted a simulated cluster, for edits after machines have died. */
export class Outage {
    private constructor(
        readonly scene: EndToEndScene,
        private readonly layout: Layout,
    ) {}

    static async start(
        start: (blank: readonly string[], options: SceneOptions) => Promise<EndToEndScene>,
        layout: Layout,
    ): Promise<Outage> {
        const scene = await start(MACHINES, { flapNewNodes: false, speed: 60 });
        const { sim } = scene;
        failFast(sim);
        for (const name of Object.values(layout.controllers).filter((one) => one !== "c1"))
            sim.addJoinedNode(name, "controller+worker");
        for (const name of Object.values(layout.workers ?? [])) sim.addJoinedNode(name, "worker");
        const outage = new Outage(scene, layout);
        await outage.up({});
        return outage;
    }

    /** Leaves state and cluster as 0.2.0 did, which recorded neither components nor resource options. */
    async forgetLifecycles(): Promise<void> {
        const { sim, engine } = this.scene;
        const state = JSON.stringify(await engine.state(), (key, value: unknown) =>
            key === "lifecycle" ? undefined : value,
        );
        await engine.importState(JSON.parse(state) as Deployment);
        for (const name of this.members()) {
            sim.cluster.store.update(RESOURCES.etcdMembers, name, ({ metadata }) => void (metadata.annotations = {}));
        }
    }

    async powerOff(...names: readonly string[]): Promise<void> {
        for (const name of names) this.scene.sim.getHost(name).powerOff();
        await this.scene.sim.runFor(300);
    }

    /** Runs `pulumi up` with this edit of the initial layout. */
    async up(edit: Partial<Layout>, options: Parameters<EndToEndScene["engine"]["up"]>[1] = {}): Promise<void> {
        await this.scene.engine.up(this.program(edit), options);
    }

    /** One `up` must bring etcd and Kubernetes to the edited layout. */
    async reaches(edit: Partial<Layout>, options: Parameters<Outage["up"]>[1] = {}): Promise<void> {
        await this.up(edit, options);
        const { controllers, workers = [] } = { ...this.layout, ...edit };
        const nodes = this.scene.sim.cluster.store.list(RESOURCES.nodes).map(({ metadata }) => metadata.name);
        assert.deepEqual(this.members(), Object.values(controllers).sort());
        assert.deepEqual(nodes.sort(), [...Object.values(controllers), ...Object.values(workers)].sort());
    }

    /** The edit must fail without changing etcd's members. Returns the error. */
    async refuses(edit: Partial<Layout>, expected: RegExp, options: Parameters<Outage["up"]>[1] = {}): Promise<string> {
        const before = this.members();
        const error = await this.up(edit, options).then(() => "it succeeded", String);
        assert.match(error, expected);
        assert.deepEqual(this.members(), before);
        return error;
    }

    members(): string[] {
        return this.scene.sim.memberNames().sort();
    }

    program(edit: Partial<Layout>): PulumiFn {
        const { controllers, workers, plain, plane, opts = {}, ...permission } = { ...this.layout, ...edit };
        const { sim } = this.scene;
        const shared = {
            connection: { ...sim.connectionArgs("c1"), dialErrorLimit: 1 },
            preflight: { os: false, minDiskMiB: false as const },
            ...permission,
        };
        const addresses = (hosts: Hosts): string[] => Object.values(hosts).map((name) => sim.getHost(name).address);
        const entries = (hosts: Hosts) =>
            Object.entries(hosts).map(
                ([key, name]) => [key, { host: sim.getHost(name).address, opts: opts[key] ?? {} }] as const,
            );
        const hostsOf = (hosts: Hosts) =>
            Array.isArray(hosts) ? addresses(hosts) : Object.fromEntries(entries(hosts));
        return () => {
            if (plain === true) {
                const args = { ...shared, cluster: { controllers: addresses(controllers) } };
                for (const [key, { host, opts: own }] of entries(controllers))
                    new MkeControllerNode(key, { ...args, host }, own);
                for (const [key, { host }] of entries(workers ?? {})) new MkeWorkerNode(key, { ...args, host });
            } else {
                const { cluster } = new MkeControlPlane("controller", {
                    ...shared,
                    hosts: hostsOf(controllers),
                    ...plane,
                });
                if (workers !== undefined) new MkeWorkerPool("worker", { ...shared, cluster, hosts: hostsOf(workers) });
            }
            return Promise.resolve();
        };
    }
}

/** Runs the action with the environment of the command that the error prints. */
export async function asAdvised(error: string, action: () => Promise<void>): Promise<void> {
    const hosts = new RegExp(`${REMOVE_UNREACHABLE_ENV}=(\\S+) pulumi up$`, "m").exec(error)?.[1];
    assert.ok(hosts !== undefined, error);
    process.env[REMOVE_UNREACHABLE_ENV] = hosts;
    try {
        await action();
    } finally {
        Reflect.deleteProperty(process.env, REMOVE_UNREACHABLE_ENV);
    }
}
