import assert from "node:assert/strict";
import Module from "node:module";
import { join } from "node:path";
import { type NodeProvider, createNodeProvider } from "../../provider/node-provider";
import { RefusedError } from "../../provider/basics/errors";
import { Run } from "../../provider/run/run";
import { SCHEMA_VERSION } from "../../provider/state/migrations";
import { setLogLevel } from "../world/support/environment";
import { checkedInputs, OBSERVED_OUTPUTS, storedOutputs } from "../world/support/node-builders";

/** What the action answers, and the lines about node n that Pulumi shows meanwhile. */
async function heard<T>(action: () => Promise<T>): Promise<{ readonly result: T; readonly lines: string[] }> {
    const write = process.stdout.write.bind(process.stdout);
    const lines: string[] = [];
    process.stdout.write = (text: string | Uint8Array): boolean => lines.push(String(text).trimEnd()) > 0;
    try {
        const result = await action();
        return { result, lines: lines.filter((line) => line.startsWith("n: ")) };
    } finally {
        process.stdout.write = write;
    }
}

const RESOURCE = join(__dirname, "../../provider/operations");

describe("the entry of the provider", () => {
    let run: Run;
    let controller: NodeProvider;
    let worker: NodeProvider;
    const calls: unknown[][] = [];
    const made = { ...storedOutputs(), memberId: undefined };
    let found: { id?: string; props?: object } = { id: "c/c2", props: made };

    const operations: Record<string, object> = {
        create: {
            create: async (...given: unknown[]) => (calls.push(["create", ...given]), { id: "c/c2", outs: made }),
        },
        read: { read: async (...given: unknown[]) => (calls.push(["read", ...given]), found) },
        update: { update: async (...given: unknown[]) => (calls.push(["update", ...given]), { outs: made }) },
        delete: { runDelete: async (...given: unknown[]) => void calls.push(["remove", ...given]) },
    };
    const replaced = new Map<string, NodeJS.Module | undefined>();

    /** The real operations need machines: others are found in their place. */
    before(() => {
        for (const [name, exports] of Object.entries(operations)) {
            const file = join(RESOURCE, name === "read" ? "" : name, `${name}.js`);
            replaced.set(file, require.cache[file]);
            require.cache[file] = Object.assign(new Module(file), { exports, loaded: true });
        }
    });

    after(() => {
        for (const [file, original] of replaced) {
            if (original === undefined) Reflect.deleteProperty(require.cache, file);
            else require.cache[file] = original;
        }
    });

    beforeEach(() => {
        calls.length = 0;
        run = new Run();
        [controller, worker] = [createNodeProvider("controller", run), createNodeProvider("worker", run)];
    });

    it("hands every operation on, with the bag as it came and what the process remembers", async () => {
        const inputs = { ...checkedInputs(), __provider: "text" };
        const outs = { ...storedOutputs(), __provider: "text" };
        await controller.create({ ...inputs, __token: "t" });
        await worker.read("id", outs);
        await controller.update("id", outs, inputs);
        await worker.delete("id", outs);
        assert.deepEqual(calls, [
            ["create", run, inputs, "t"],
            ["read", run, "id", outs],
            ["update", run, "id", outs, inputs],
            ["remove", run, outs],
        ]);
    });

    it("returns outputs without undefined, which would lose a node that was made", async () => {
        const results = [
            await controller.create(checkedInputs()),
            await controller.update("id", storedOutputs(), checkedInputs()),
        ];
        for (const { outs } of results) assert.equal("memberId" in outs, false);
        const { id, props } = await controller.read("id", storedOutputs());
        assert.deepEqual([id, props && "memberId" in props], ["c/c2", false]);
    });

    it("answers nothing for a node that is gone", async () => {
        found = {};
        assert.deepEqual(await controller.read("id", storedOutputs()), {});
    });

    it("leaves the state of a later version as it is in a refresh, and says so; update and delete refuse it", async () => {
        const outs = { ...storedOutputs(), schemaVersion: SCHEMA_VERSION + 1, __provider: "text" };
        const { result, lines } = await heard(() => controller.read("id", outs));
        assert.deepEqual(result, { id: "id", props: outs });
        assert.deepEqual(lines, ["n: its state was written by a later version of pulumi-mke and is left unchanged"]);
        await assert.rejects(controller.update("id", outs, checkedInputs()), RefusedError);
        await assert.rejects(controller.delete("id", outs), RefusedError);
        assert.deepEqual(calls, []);
    });

    it("says of each change that it has ended, also where the log is quiet, and of a refresh only its drift", async () => {
        const back = setLogLevel("quiet");
        try {
            const { lines } = await heard(async () => {
                await controller.create(checkedInputs());
                await controller.read("id", storedOutputs());
                await controller.update("id", storedOutputs(), checkedInputs());
                await controller.delete("id", storedOutputs());
            });
            const withoutTimes = lines.map((line) => line.replace(/ \d+\.\d s$/, ""));
            assert.deepEqual(withoutTimes, [
                "n: created after",
                "n: drift: the node is gone from its host and from the cluster",
                "n: updated after",
                "n: deleted after",
            ]);
        } finally {
            back();
        }
    });

    it("remembers the tokens of resources in the state", async () => {
        await controller.diff("id", { ...storedOutputs(), token: "of a resource" }, checkedInputs());
        await controller.delete("id", { ...storedOutputs(), token: "of one that goes" });
        const tokens = [...run.tokens];
        assert.ok(tokens.includes("of a resource") && tokens.includes("of one that goes"));
    });

    it("remembers the controllers of every bag that it sees", async () => {
        const through = (host: string) =>
            checkedInputs({ cluster: { controllers: [{ host }], id: OBSERVED_OUTPUTS.clusterId } });
        await controller.create(through("10.0.0.1"));
        const [olds, news] = [storedOutputs(through("10.0.0.2")), through("10.0.0.3")];
        run.program.recordCheck("controller", olds, news, news);
        await controller.diff("id", olds, news);
        await controller.delete("id", storedOutputs(through("10.0.0.4")));
        const hosts = run.controllers.findLinked(OBSERVED_OUTPUTS.clusterId, ["10.0.0.12"]).map(({ host }) => host);
        assert.deepEqual(hosts.sort(), ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"]);
    });
});
