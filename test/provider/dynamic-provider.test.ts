import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { before } from "mocha";
import { otherDrift } from "../../provider/model/drift";
import { UNKNOWN } from "../../provider/model/raw-object";
import { CallError, DynamicProvider, type Properties } from "../world/support/dynamic-provider";
import { LOADED_SCRIPTS } from "../world/support/loaded-scripts";
import { checkedInputs, MINIMAL_INPUTS, storedOutputs } from "../world/support/node-builders";
import { root } from "../world/support/root";
import { withEnvironment } from "../world/support/ssh-agent";
import { stubText } from "../world/support/stub-text";

describe("the dynamic-provider process", () => {
    let process: DynamicProvider;
    let texts: Record<"controller" | "worker", string>;

    before(async () => {
        // These nodes have no machines.
        process = await withEnvironment({ PULUMI_MKE_PREVIEW: "offline" }, () => DynamicProvider.start());
        texts = { controller: await stubText("controller"), worker: await stubText("worker") };
    });

    after(() => process.stop());

    const withText = (properties: Properties, __provider = texts.controller): Properties => ({
        ...properties,
        __provider,
    });

    /** A provider of the test's own in the same process. */
    const handler = (methods: string): string => `exports.handler = () => (${methods});`;

    it("finds this package in a clone of its repository, and checks", async () => {
        const { inputs, failures } = await process.check({}, withText(MINIMAL_INPUTS));
        assert.deepEqual(failures, []);
        assert.deepEqual(inputs, withText(checkedInputs()));
    });

    it("keeps controllers and workers apart", async () => {
        const worker = await process.check({}, withText(MINIMAL_INPUTS, texts.worker));
        assert.equal(worker.inputs["role"], "worker");
    });

    it("reports failures by property", async () => {
        const { failures } = await process.check({}, withText({ ...MINIMAL_INPUTS, connection: { prt: 22 } }));
        assert.deepEqual(failures, [["connection.prt", "is not an input; did you mean port?"]]);
    });

    it("lets unknown values through check and diff", async () => {
        const { inputs } = await process.check({}, withText({ ...MINIMAL_INPUTS, host: UNKNOWN }));
        assert.equal(inputs["host"], UNKNOWN);
        assert.deepEqual((await process.diff(withText(storedOutputs()), inputs)).replaces, ["host"]);
    });

    it("answers diff", async () => {
        const olds = withText(storedOutputs());
        assert.equal((await process.diff(olds, withText(checkedInputs()))).changes, "none");
        assert.deepEqual(await process.diff(olds, withText(checkedInputs({ role: "controller" }))), {
            changes: "some",
            replaces: ["role"],
            deleteFirst: true,
        });
    });

    it("prints why a node with drift is updated", async () => {
        const olds = withText(
            storedOutputs(checkedInputs(), { status: "degraded", drift: ["k0scontroller is stopped"].map(otherDrift) }),
        );
        const another = await DynamicProvider.start();
        const { changes } = await another.diff(olds, withText(checkedInputs())).finally(() => another.stop());
        assert.equal(changes, "some");
        assert.deepEqual(another.output, ["n: drift: k0scontroller is stopped"]);
    });

    it("loads neither SSH, Kubernetes nor etcd for an offline check and diff", async () => {
        await process.check({}, withText(MINIMAL_INPUTS));
        await process.diff(withText(storedOutputs()), withText(checkedInputs()));
        const list = handler(`{ check: async () => ({ inputs: { loaded: ${LOADED_SCRIPTS} } }) }`);
        const loaded = (await process.check({}, { __provider: list })).inputs["loaded"] as string[];
        const ours = loaded.filter((file) => file.includes("/dist/provider/"));
        assert.ok(ours.length > 3, "our own modules are in the list");
        assert.deepEqual(
            loaded.filter((file) => /node_modules\/(ssh2|etcd3|@kubernetes|smol-toml|yaml)\//.test(file)),
            [],
        );
        // A preview names the nodes that leave, so it needs the inventory, the stack's state and their settings.
        const others = ours.filter(
            (file) =>
                !/\/(decide\/(inventory\/|removal\/removal-settings)|adapters\/local\/(stack-state|engine-arguments))/.test(
                    file,
                ),
        );
        assert.deepEqual(
            others.filter((file) => /\/(adapters|pipelines|stages|lock|decide)\//.test(file)),
            [],
        );
    });

    it("keeps a half-made node with everything that a later delete needs", async () => {
        const state = JSON.stringify(join(root, "dist/provider/state/outputs"));
        const failing = handler(`{ create: async (inputs) => {
            const { InitFailure, buildNodeOutputs } = require(${state});
            const found = { nodeName: "c2", status: "joining", state: "", drift: [], token: "t", installedBinary: true,
                memberId: undefined };
            const outs = buildNodeOutputs(inputs, found);
            throw new InitFailure({ id: "cluster/c2", inputs, outs, error: new Error("joining etcd on 10.0.0.12: stuck") });
        } }`);
        const error = await process.create(withText(checkedInputs(), failing)).catch((thrown: unknown) => thrown);
        assert.ok(error instanceof CallError && error.initFailure);
        const { id, properties, reasons } = error.initFailure;
        assert.deepEqual([id, reasons], ["cluster/c2", ["joining etcd on 10.0.0.12: stuck"]]);
        assert.equal(properties["__provider"], failing);
        assert.equal(properties["host"], "10.0.0.12");
        assert.equal((await process.diff(withText(properties), withText(checkedInputs()))).changes, "some");
    });

    it("refuses to act on state of a later version, which a refresh leaves as it is", async () => {
        const later = withText({ ...storedOutputs(), schemaVersion: 1000 });
        await assert.rejects(process.delete("id", later), /later version of pulumi-mke/);
        await assert.rejects(process.update("id", later, withText(checkedInputs())), /later version of pulumi-mke/);
        assert.deepEqual(await process.read("id", later), { id: "id", properties: later });
    });

    it("says what is missing where a program does not have this package", async () => {
        const folder = await mkdtemp(join(tmpdir(), "pulumi-mke-"));
        const elsewhere = await DynamicProvider.start(folder);
        try {
            await assert.rejects(
                elsewhere.check({}, withText(MINIMAL_INPUTS)),
                /Cannot find module 'pulumi-mke\/provider'/,
            );
        } finally {
            await elsewhere.stop();
            await rm(folder, { recursive: true });
        }
    });
});
