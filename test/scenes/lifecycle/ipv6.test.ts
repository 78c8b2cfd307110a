/** Tests adding, replacing and removing nodes in an IPv6 single-stack cluster. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { parse } from "yaml";
import type { NodeProvider } from "../../../provider";
import type { RawObject } from "../../../provider/model/raw-object";
import { useShortLockRelease } from "../../world/support/test-cluster";
import { RESOURCES, type Simulation, startSimulation } from "../../world/sim";
import { peerUrl } from "../../world/sim/model/etcd";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";
import { controller, newRun, worker } from "../../world/support/provider";

const FLAGS = ["--feature-gates=IPv6SingleStack=true"];
/** The CIDRs from k0s's single-stack-ipv6.md. */
const NETWORK = { podCIDR: "fd10::/108", serviceCIDR: "fd20::/108" };
const ADDRESSES = { c1: "fd00::11", c2: "fd00::12", c3: "fd00::13", w1: "fd00::31" };

interface Resource {
    readonly id: string;
    readonly outs: RawObject;
}

interface Variant {
    /** Returns `spec.api` of a controller's k0s.yaml. */
    readonly api: (address: string) => RawObject;
    /** Returns the notation in which the Pulumi program specifies an address. */
    readonly notation?: (address: string) => string;
}

const VARIANTS: Readonly<Record<string, Variant>> = {
    "supports the node lifecycle if the API servers listen on all addresses": { api: (address) => ({ address }) },
    "supports the node lifecycle if each API server listens only on its own address @long": {
        api: (address) => ({ address, onlyBindToAddress: true }),
    },
    "supports the node lifecycle if the program uses another address notation than the hosts @long": {
        api: (address) => ({ address }),
        notation: (address) => address.replace("fd00:", "FD00:0:0:"),
    },
};

describe("an IPv6 single-stack cluster", function () {
    this.timeout("10m");
    useShortLockRelease();
    let sim: Simulation;

    afterEach(async () => {
        await sim.close();
    });

    const providerOf = (name: string): NodeProvider => (name.startsWith("w") ? worker : controller);
    const assertNoDrift = async (resources: Readonly<Record<string, Resource>>): Promise<void> => {
        for (const [name, { id, outs }] of Object.entries(resources)) {
            const { props } = await providerOf(name).read(id, outs);
            assert.deepEqual([props?.["status"], props?.["drift"]], ["ready", []], name);
        }
    };
    const assertMembers = (...names: (keyof typeof ADDRESSES)[]): void => {
        const urls = sim.members().map(({ peerAddress }) => peerUrl(peerAddress));
        assert.deepEqual(
            urls.sort(),
            names.map((name) => `https://[${ADDRESSES[name]}]:2380`),
        );
    };
    const apiOf = (name: string): RawObject => {
        const { spec } = parse(sim.getHost(name).files.text("/etc/k0s/k0s.yaml") ?? "") as { spec: { api: RawObject } };
        return spec.api;
    };

    it("does not replace a controller when only the notation of its address changes", async () => {
        sim = await startSimulation({ speed: 60, flapNewNodes: false });
        for (const name of ["c1", "c2"] as const) sim.addHost(name, { address: ADDRESSES[name] });
        sim.bootstrapController("c1", { spec: { api: { address: ADDRESSES.c1 }, network: NETWORK } }, { flags: FLAGS });
        const args = {
            ...nodeInputsFor(sim, "c2"),
            preflight: { os: false, minDiskMiB: false },
            backup: { skip: true },
        };
        const { id, outs } = await checkAndCreate(controller, { ...args, privateAddress: "fd00::12" });
        const respelled = { host: "FD00:0::12", privateAddress: "fd00:0:0::12" };
        const news = await checkedInputs(controller, { ...args, ...respelled });
        assert.deepEqual((await controller.diff(id, outs, news)).replaces, []);
        const { outs: updated } = await controller.update(id, outs, news);
        assert.deepEqual(updated, { ...outs, ...respelled });
        assert.equal((await controller.diff(id, updated, news)).changes, false);
    });

    for (const [title, { api, notation = (address: string) => address }] of Object.entries(VARIANTS)) {
        it(title, async () => {
            sim = await startSimulation({ speed: 60, flapNewNodes: false });
            for (const [name, address] of Object.entries(ADDRESSES)) sim.addHost(name, { address });
            sim.bootstrapController("c1", { spec: { api: api(ADDRESSES.c1), network: NETWORK } }, { flags: FLAGS });
            const connectionInputs = (name: string): RawObject => ({
                host: notation(sim.getHost(name).address),
                connection: sim.connectionArgs(name),
            });
            const add = (name: string, ...helpers: string[]): Promise<Resource> =>
                checkAndCreate(providerOf(name), {
                    ...nodeInputsFor(sim, name),
                    ...connectionInputs(name),
                    cluster: { controllers: helpers.map(connectionInputs) },
                    preflight: { os: false, minDiskMiB: false },
                    ...(name.startsWith("w") ? {} : { backup: { skip: true } }),
                });

            const c1 = await add("c1", "c2", "c3");
            const c2 = await add("c2", "c1", "c2");
            const w1 = await add("w1", "c1", "c2");
            assertMembers("c1", "c2");
            assert.deepEqual({ port: 6443, k0sApiPort: 9443, ...api(ADDRESSES.c2) }, apiOf("c2"));
            await assertNoDrift({ c1, c2, w1 });

            // Replace c2 with a machine at a new address, creating before deleting.
            const c3 = await add("c3", "c1", "c2");
            await controller.delete(c2.id, c2.outs);
            assertMembers("c1", "c3");
            await assertNoDrift({ c1, c3, w1 });
            await assert.rejects(controller.delete(c1.id, c1.outs), {
                message: /worker w1 reaches the API through fd00::11/,
            });
            newRun();

            await worker.delete(w1.id, w1.outs);
            await controller.delete(c3.id, c3.outs);
            assertMembers("c1");
            const nodes = sim.cluster.store.list(RESOURCES.nodes);
            assert.deepEqual(
                nodes.map(({ metadata }) => metadata.name),
                ["c1"],
            );
            for (const name of ["c2", "c3", "w1"]) assert.equal(sim.getHost(name).units.installed, undefined, name);
            await assertNoDrift({ c1 });
            sim.assertInvariants();
        });
    }
});
