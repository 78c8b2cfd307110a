import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { K0S_VERSION, type Simulation } from "../../world/sim";
import { publishRelease } from "../../world/sim/release";
import { TestCluster } from "../../world/support/test-cluster";
import {
    DROP_IN,
    NEXT_PATCH,
    runningVersion,
    upgradeBackups,
    upgradeLeftovers,
    upgradeTo,
} from "../../world/support/upgrade";

const PREVIOUS_MINOR = "v1.35.4+k0s.0";
const LEGACY_REGISTRY = 'version = 2\n[plugins."io.containerd.grpc.v1.cri".registry]\nconfig_path = "/etc/certs.d"\n';

describe("a node that joins at the target version", function () {
    this.timeout("3m");
    let world: TestCluster;
    afterEach(() => world.close());

    async function startOld(): Promise<Simulation> {
        world = await TestCluster.start([], { k0s: PREVIOUS_MINOR });
        return world.sim;
    }

    it("downloads the release after an upgrade backup, and the last old controller's upgrade deletes the record", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        publishRelease(sim, NEXT_PATCH);
        const target = { upgrade: "in-place", k0s: { version: NEXT_PATCH } };
        const olds = { c1: await world.create("c1"), c2: await world.create("c2") };
        const { outs } = await world.create("c3", target);
        assert.deepEqual([outs["k0sVersion"], outs["drift"]], [NEXT_PATCH, []]);
        assert.deepEqual([upgradeBackups(sim).length, upgradeLeftovers(sim)], [1, ["pulumi-mke/upgrade"]]);
        for (const [name, old] of Object.entries(olds)) await world.update(name, old.id, old.outs, target);
        assert.deepEqual([upgradeBackups(sim).length, upgradeLeftovers(sim)], [1, []]);
        sim.assertInvariants();
    });

    it("leaves no record if its k0s never started and it is deleted", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        sim.onEvent(
            ({ detail }) =>
                detail === "install-service" && sim.getHost("c3").failingScripts.set("service", "cannot start"),
        );
        const failure = (await world.create("c3", upgradeTo(sim, NEXT_PATCH)).catch((error: unknown) => error)) as {
            id: string;
            properties: RawObject;
        };
        assert.deepEqual(upgradeLeftovers(sim), ["pulumi-mke/upgrade"]);
        sim.onEvent(undefined);
        sim.getHost("c3").failingScripts.clear();
        await TestCluster.providerFor("c3").delete(failure.id, failure.properties);
        assert.deepEqual(upgradeLeftovers(sim), []);
    });

    it("refuses to inherit a containerd 1 drop-in, and joins once `files` has the converted one", async () => {
        const sim = await startOld();
        sim.getHost("c1").files.write(DROP_IN, LEGACY_REGISTRY);
        const target = upgradeTo(sim, K0S_VERSION);
        await assert.rejects(world.create("c2", target), /would copy a drop-in.*\s+.*containerd 1 format/);
        assert.deepEqual([sim.memberNames(), upgradeLeftovers(sim)], [["c1"], []]);
        await world.create("c2", { ...target, files: { [DROP_IN]: { content: "version = 3\n" } } });
        assert.equal(runningVersion(sim.getHost("c2")), K0S_VERSION);
    });

    it("takes an arm64 worker's own source for a patch release, and explains why it cannot for a minor one", async () => {
        const sim = await startOld();
        sim.addHost("w2", { address: sim.getHost("w1").address.replace(/31$/, "32"), arch: "arm64" });
        await assert.rejects(world.create("w2", upgradeTo(sim, K0S_VERSION)), /until all controllers are upgraded/);
        const { outs } = await world.create("w2", upgradeTo(sim, "v1.35.7+k0s.0"));
        assert.deepEqual([outs["k0sVersion"], outs["drift"]], ["v1.35.7+k0s.0", []]);
    });
});
