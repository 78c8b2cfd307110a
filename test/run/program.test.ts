import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { RawObject } from "../../provider/model/raw-object";
import { REMOVE_UNREACHABLE_ENV } from "../../provider/model/program/intent";
import { createNodeProvider } from "../../provider/node-provider";
import { Run } from "../../provider/run/run";
import type { NodeOutputs } from "../../provider/state/outputs";

const POOL = "org/project/prod/mke:index:WorkerPool::worker-";
const PERMITTED = "remove-from-cluster";
const cluster = { controllers: ["10.0.0.1"] };

/** A run in which the engine has checked only child `a` of a pool that lists `a` and `b`. */
async function runWith(settings: RawObject): Promise<Run> {
    const run = new Run();
    const intent = { hosts: JSON.stringify([{ key: "a" }, { key: "b" }]), settings };
    const child = { owner: `${POOL}a`, host: "10.0.1.1", cluster, lifecycle: { component: POOL }, intent };
    const { inputs, failures } = await createNodeProvider("worker", run).check({}, child);
    assert.deepEqual([failures, inputs["intent"]], [[], undefined]);
    return run;
}

function permissionOf(run: Run, key: string, more: RawObject = {}): string {
    const stored = { owner: POOL + key, host: "10.0.1.3", role: "worker", cluster, ...more } as unknown as NodeOutputs;
    return run.removalInputs(stored).onUnreachable;
}

describe("a worker and a controller of the same name", () => {
    it("keep their own resource options", async () => {
        const run = new Run();
        const inputs = { owner: "org/project/prod/n1", cluster, intent: {} };
        await createNodeProvider("controller", run).check(
            {},
            { ...inputs, host: "10.0.0.1", lifecycle: { protect: true } },
        );
        await createNodeProvider("worker", run).check({}, { ...inputs, host: "10.0.1.1" });
        const options = (["controller", "worker"] as const).map((role) => run.program.lifecycleOf({ ...inputs, role }));
        assert.deepEqual(options, [{ protect: true }, {}]);
    });
});

describe("the current intent in a delete", () => {
    it("applies to a child that the host list has dropped, but not to an untargeted one", async () => {
        const run = await runWith({ onUnreachable: PERMITTED });
        assert.deepEqual([permissionOf(run, "c"), permissionOf(run, "b")], [PERMITTED, "fail"]);
    });

    it("does not reach the children of a pool with a similar name", async () => {
        const run = await runWith({ onUnreachable: PERMITTED });
        assert.equal(permissionOf(run, "gpu-a"), "fail");
        assert.equal(permissionOf(run, "gpu-a", { lifecycle: { component: `${POOL}gpu-` } }), "fail");
        assert.equal(permissionOf(run, "gpu-a", { lifecycle: { component: POOL } }), PERMITTED);
    });

    it("revokes a stored permission only explicitly", async () => {
        assert.equal(permissionOf(await runWith({}), "c", { onUnreachable: PERMITTED }), PERMITTED);
        assert.equal(permissionOf(await runWith({ onUnreachable: "fail" }), "c", { onUnreachable: PERMITTED }), "fail");
    });

    it("comes from the environment for exactly the named hosts", () => {
        process.env[REMOVE_UNREACHABLE_ENV] = "10.0.1.30, W1.example.com";
        try {
            const found = ["10.0.1.3", "10.0.1.30", "w1.example.com"].map((host) =>
                permissionOf(new Run(), "c", { host }),
            );
            assert.deepEqual(found, ["fail", PERMITTED, PERMITTED]);
        } finally {
            Reflect.deleteProperty(process.env, REMOVE_UNREACHABLE_ENV);
        }
    });
});
