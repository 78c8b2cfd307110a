import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { textLog } from "../../provider/basics/log";
import type { Kube, LeaseObject } from "../../provider/adapters/kube";
import { refuse, type Refusal } from "../../provider/decide/plans/refusal";
import { isControlPlaneLocked, shouldReplanUnderLock } from "../../provider/operations/reconcile/locks";
import type { Session } from "../../provider/operations/reconcile/session";

const LEARNER = refuse("an etcd member is still a learner", [], "quorum");
const NAMED = refuse("the name c3 is taken", [], "name-taken");

describe("a refusal before the lock", () => {
    let holders: string[];
    let lines: string[];
    let role: string;
    beforeEach(() => {
        [holders, lines, role] = [[], [], "controller"];
    });

    const session = (): Session => {
        const lease = async () => {
            const [holder] = holders.length > 1 ? holders.splice(0, 1) : holders;
            return holder === undefined ? undefined : ({ holder, annotations: {} } as unknown as LeaseObject);
        };
        const kube = { lease } as Partial<Kube>;
        const log = textLog((text) => void lines.push(text));
        return { cluster: { kube }, inputs: { host: "10.0.0.3", role }, log } as unknown as Session;
    };
    /** Whether the decision is left to the lock, as a round asks. */
    const isLeft = async (plan: Refusal): Promise<boolean> => {
        const asked = session();
        return shouldReplanUnderLock(asked, plan, await isControlPlaneLocked(asked));
    };

    it("is final while the control plane's lock is free", async () => {
        assert.equal(await isLeft(LEARNER), false);
        holders = [""];
        assert.equal(await isLeft(LEARNER), false);
    });

    it("is deferred if it concerns etcd members and the lock was held before or after gathering", async () => {
        for (const seen of [["them"], ["", "them"], ["them", ""]]) {
            holders = seen;
            assert.equal(await isLeft(LEARNER), true);
        }
        assert.match(
            lines[0] ?? "",
            /another operation is changing the control plane; checking again when it finishes: an etcd member is/,
        );
    });

    it("is final if it has any other cause", async () => {
        holders = ["them"];
        assert.equal(await isLeft(NAMED), false);
        assert.equal(await isLeft({ ...LEARNER, failsWithoutWaiting: true }), false);
    });
});
