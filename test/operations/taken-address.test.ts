import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { openHost } from "../../provider/adapters/ssh/pool";
import { Deadline } from "../../provider/basics/deadline";
import { RefusedError } from "../../provider/basics/errors";
import type { Connection } from "../../provider/model/inputs";
import type { RawObject } from "../../provider/model/raw-object";
import { InitFailure } from "../../provider/state/outputs";
import { RESOURCES } from "../world/sim";
import { replaceWithForeignNode } from "../world/engine/manual-changes";
import { useShortLockRelease, TestCluster } from "../world/support/test-cluster";
import { controller } from "../world/support/provider";

/** c3's create failed before it was a member; somebody else re-imaged the machine and joined it by hand. */
describe("a half-made controller whose address is somebody else's controller by now", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    async function failedCreate(more: RawObject): Promise<InitFailure> {
        world.sim.getHost("c3").failingScripts.set("upload-begin", "disk full");
        try {
            await world.create("c3", { role: "controller", backup: { skip: true }, timeouts: { connect: 5 }, ...more });
        } catch (error) {
            assert.ok(error instanceof InitFailure, String(error));
            return error;
        }
        throw new Error("it was made");
    }

    async function deleted({ id, properties }: InitFailure): Promise<unknown> {
        return controller.delete(id, properties).then(
            () => undefined,
            (error: unknown) => error,
        );
    }

    for (const how of ["does not answer", "shows another host key"] as const) {
        it(`leaves that one's member alone, where the machine ${how}, until it is gone`, async () => {
            world = await TestCluster.start(["c2"]);
            const { sim } = world;
            const c3 = sim.getHost("c3");
            const connection = sim.connectionArgs("c3");
            const login = { ...connection, perDialTimeout: 5, dialErrorLimit: 1 } as unknown as Connection;
            const hostKey = await openHost(c3.address, login).hostKeyFingerprint(Deadline.afterSeconds(60));
            const failed = await failedCreate(
                how === "does not answer"
                    ? { onUnreachable: "remove-from-cluster" }
                    : { connection: { ...connection, hostKey } },
            );
            c3.replaceWithBlankMachine();
            sim.addJoinedNode("c3", "controller");
            if (how === "does not answer") c3.addFirewallRule({ port: 22 });
            const error = await deleted(failed);
            assert.ok(error instanceof RefusedError, String(error));
            assert.equal(error.topic, "ghost-member");
            assert.deepEqual(sim.memberNames(), ["c1", "c2", "c3"]);
            assert.equal(c3.units.installed?.active, "active");
            // As the runbook has it: whoever knows that it is nobody's takes it out.
            const member = sim.members().find(({ name }) => name === "c3");
            sim.requestLeave("c3");
            await sim.waitUntil("the member left", () => !sim.members().some(({ id }) => id === member?.id), 120);
            sim.world.runAtomically(() => sim.cluster.store.delete(RESOURCES.etcdMembers, "c3"));
            assert.equal(await deleted(failed), undefined);
        });
    }
});

describe("a controller whose place somebody else's controller has by now", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    it("keeps its own member's ID when it is refreshed, so that its removal leaves the other one alone", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        const made = await world.create("c3", { backup: { skip: true } });
        replaceWithForeignNode(sim.getHost("c3"), sim);
        await world.settle();
        const outs = await world.refresh("c3", made);
        assert.equal(outs["memberId"], made.outs["memberId"]);
        await controller.delete(made.id, outs).catch((error: unknown) => assert.ok(error instanceof RefusedError));
        assert.deepEqual(sim.memberNames(), ["c1", "c2", "c3"]);
    });
});
