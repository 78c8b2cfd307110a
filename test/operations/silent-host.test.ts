import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { dial } from "../../provider/adapters/ssh/dial";
import { resolveRoute } from "../../provider/adapters/ssh/route";
import { Deadline } from "../../provider/basics/deadline";
import { ConnectionError, TimeoutError } from "../../provider/basics/errors";
import { gatherFacts, gatherSharedFacts } from "../../provider/operations/reconcile/facts";
import { newNode, openSession, type Session } from "../../provider/operations/reconcile/session";
import { Run } from "../../provider/run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../provider/state/outputs";
import { MatrixWorld } from "../scenes/matrix/world";
import { newRun } from "../world/support/provider";

const late = new TimeoutError({ stage: "talking over SSH", host: "10.0.0.1", what: "the command did not end in time" });

/** A refresh says the same of a host that is silent, in whichever way and however busy this machine is. */
describe("an unreachable host", () => {
    let world: MatrixWorld;

    beforeEach(async () => {
        newRun();
        world = await MatrixWorld.make("worker", 20);
        await world.adopt();
    });

    afterEach(async () => {
        await world.close();
    });

    it("is reported by a refresh, also behind a bastion that keeps waiting", async () => {
        const { id = "", outs = {} } = world.state ?? {};
        world.target.powerOff();
        const timeouts = { ...(outs["timeouts"] as object), connect: 1 };
        const { props } = await world.provider.read(id, { ...outs, timeouts });
        assert.deepEqual(props?.["drift"], ["the host does not answer by SSH"]);
        assert.equal(props["status"], "unreachable");
    });

    it("includes one that hangs after the login for a refresh, but times out for a change", async () => {
        const outs = world.state?.outs as unknown as NodeOutputs;
        const session = await openSession(newNode(new Run(), inputsFromOutputs(outs), outs), "change");
        try {
            const probe = (): Promise<never> => Promise.reject(late);
            const hung: Session = { ...session, probe };
            const seen = await gatherSharedFacts(hung);
            assert.ok(!("retryReason" in seen));
            assert.deepEqual(
                [seen.host, seen.unreachableReason, seen.hasHostKeyMismatch],
                [undefined, late.message, false],
            );
            await assert.rejects(gatherFacts(hung, "update"), TimeoutError);
        } finally {
            session.close();
        }
    });
});

describe("a bastion that waits for a host until the time is over", () => {
    it("counts as a connection that was not made", async () => {
        const login = { user: "root", port: 22, perDialTimeout: 0, dialErrorLimit: 0, password: "word" };
        const waiting = (): Promise<never> => Promise.reject(late);
        const route = await resolveRoute("10.0.0.1", login, waiting, Deadline.after(50));
        const dialling = dial(
            { host: "10.0.0.1", pin: undefined, isFirstContact: true },
            route,
            Deadline.after(50),
            () => 1,
        );
        await assert.rejects(
            dialling,
            (error: Error) => error instanceof ConnectionError && /in time/.test(error.message),
        );
    });
});
