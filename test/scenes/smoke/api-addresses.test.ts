/** Tests adding, replacing and removing nodes in clusters whose API servers use a custom address or port. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { parse } from "yaml";
import type { RawObject } from "../../../provider/model/raw-object";
import { useShortLockRelease } from "../../world/support/test-cluster";
import { startSimulation, type Simulation } from "../../world/sim";
import { checkAndCreate } from "../../world/sim/node-inputs";
import type { K0sConfig } from "../../world/sim/cluster-setup";
import { controller, newRun, worker } from "../../world/support/provider";

const SPEED = 60;
const NAMES = ["c1", "c2", "c3", "w1"];

interface Variant {
    /** Returns the first controller's k0s.yaml for its address. */
    readonly config: (hostAddress: string) => K0sConfig;
    /** Returns the expected `spec.api` in the k0s.yaml of the controller with this address. */
    readonly api: (hostAddress: string) => object;
}

const VARIANTS: Readonly<Record<string, Variant>> = {
    "adds, replaces and removes nodes if each API server listens only on its own address": {
        config: (address) => ({ spec: { api: { address, onlyBindToAddress: true } } }),
        api: (address) => ({ address, onlyBindToAddress: true }),
    },
    "adds, replaces and removes nodes if the API servers have a bind-address @long": {
        config: (address) => ({ spec: { api: { address, extraArgs: { "bind-address": address } } } }),
        api: (address) => ({ address, extraArgs: { "bind-address": address } }),
    },
    "adds, replaces and removes nodes if the API servers have a custom address and port @long": {
        config: (address) => ({ spec: { api: { address, port: 7443, onlyBindToAddress: true } } }),
        api: (address) => ({ address, port: 7443, onlyBindToAddress: true }),
    },
};

describe("the provider on a cluster with custom API settings", function () {
    this.timeout("10m");
    useShortLockRelease();
    let sim: Simulation;

    afterEach(async () => {
        await sim.close();
    });

    const inputs = (name: string): RawObject => ({
        host: sim.getHost(name).address,
        connection: sim.connectionArgs(name),
        cluster: {
            controllers: ["c1", "c2", "c3"]
                .filter((other) => other !== name)
                .map((other) => ({ host: sim.getHost(other).address, connection: sim.connectionArgs(other) })),
        },
        owner: `organization/project/stack/${name}`,
        preflight: { os: false, minDiskMiB: false },
        ...(name === "w1" ? {} : { allowStrandedWorkers: true, backup: { skip: true } }),
    });

    for (const [title, { config, api }] of Object.entries(VARIANTS)) {
        it(title, async () => {
            sim = await startSimulation({ speed: SPEED, flapNewNodes: false });
            NAMES.forEach((name, index) => sim.addHost(name, { address: `10.70.0.${11 + index}` }));
            const { address } = sim.getHost("c1");
            sim.bootstrapController("c1", config(address));
            const providerOf = (name: string) => (name === "w1" ? worker : controller);
            const nodes = new Map<string, { id: string; outs: RawObject }>();
            const add = async (name: string): Promise<void> => {
                nodes.set(name, await checkAndCreate(providerOf(name), inputs(name)));
            };
            for (const name of NAMES) await add(name);
            assert.deepEqual(sim.memberNames(), ["c1", "c2", "c3"]);
            for (const name of ["c1", "c2", "c3"]) {
                const { files, address: hostAddress } = sim.getHost(name);
                const { spec } = parse(files.text("/etc/k0s/k0s.yaml") ?? "") as { spec: { api: RawObject } };
                const { k0sApiPort: _, ...found } = spec.api;
                assert.deepEqual({ port: 6443, ...found }, { port: 6443, ...api(hostAddress) }, name);
            }
            for (const [name, { id, outs }] of nodes) {
                const { props } = await providerOf(name).read(id, outs);
                assert.deepEqual([props?.["status"], props?.["drift"]], ["ready", []], name);
            }
            // Replace each node on the same host: delete it, then create it again.
            for (const name of ["w1", "c3", "c1"]) {
                const { id = "", outs = {} } = nodes.get(name) ?? {};
                await providerOf(name).delete(id, outs);
                await add(name);
            }
            const { id = "", outs = {} } = nodes.get("c2") ?? {};
            await controller.delete(id, outs);
            assert.deepEqual(sim.memberNames(), ["c1", "c3"]);
            sim.assertInvariants();
        });
    }

    it("discovers the other controllers through the node's own API on a custom port if the listed controller is down", async () => {
        sim = await startSimulation({ speed: SPEED, flapNewNodes: false });
        for (const name of ["c1", "c2", "c3"]) sim.addHost(name, { address: `10.70.0.1${name.slice(1)}` });
        sim.bootstrapController("c1", { spec: { api: { port: 7443 } } });
        for (const name of ["c2", "c3"])
            sim.addJoinedNode(name, "controller+worker", { spec: { api: { port: 7443 } } });
        const { address: host } = sim.getHost("c1");
        const connection = { ...sim.connectionArgs("c1"), perDialTimeout: 10, dialErrorLimit: 0 };
        const cluster = { controllers: [{ host, connection }] };
        const { id, outs } = await checkAndCreate(controller, { ...inputs("c3"), cluster });
        sim.getHost("c1").powerOff();
        newRun();
        const { props } = await controller.read(id, outs);
        // Only another controller can show that c1, which has no resource, is dead.
        const [ghost, ...others] = props?.["drift"] as string[];
        assert.match(ghost ?? "", /etcd member c1 .* is dead, .* 2 of 3 voters are healthy/);
        assert.deepEqual(others, []);
    });
});
