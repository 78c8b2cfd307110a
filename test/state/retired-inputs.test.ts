import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { silentLog } from "../../provider/basics/log";
import { buildNodeUrn } from "../../provider/model/program/owner";
import { parseStackExport, type StackState } from "../../provider/model/program/stack-state";
import { objectOrEmpty, type RawObject } from "../../provider/model/raw-object";
import { createNodeProvider } from "../../provider/node-provider";
import { Run } from "../../provider/run/run";
import { diff } from "../../provider/state/diff";
import { migrateInputs, migrateOutputs, migrateStackState, SCHEMA_VERSION } from "../../provider/state/migrations";
import { encodeOutputs, inputsFromOutputs, readNodeOutputs } from "../../provider/state/outputs";
import { checkedInputs, MINIMAL_INPUTS, storedOutputs } from "../world/support/node-builders";

/** What release 0.15.0 stored for a program without `drain`. */
const OLD_DRAIN = { enabled: true, timeout: 300, gracePeriod: -1, onFailure: "continue", concurrency: 1 };

const OLD_SETTINGS: Readonly<Record<string, RawObject>> = {
    "the old defaults": { drain: OLD_DRAIN },
    '`defaults: "v1"`': { defaults: "v1", preview: "live", drain: { ...OLD_DRAIN, protection: "strict" } },
    '`protection: "standard"`': { drain: { ...OLD_DRAIN, protection: "standard", onFailure: "fail" } },
    "`deleteLocalData: true`": { drain: { ...OLD_DRAIN, deleteLocalData: true } },
    '`deleteLocalData: "recreate"`': { drain: { ...OLD_DRAIN, deleteLocalData: true, recreateClaims: true } },
};

const PROGRAM = checkedInputs({}, "worker");
const DEFAULT_DRAIN = PROGRAM["drain"];

function oldInputs(settings: RawObject): RawObject {
    const { preview: _, ...inputs } = PROGRAM;
    return { ...inputs, ...settings };
}

function oldOutputs(settings: RawObject): RawObject {
    return { ...storedOutputs(oldInputs(settings)), ...settings, schemaVersion: 1 };
}

const check = (olds: RawObject, news: RawObject) => createNodeProvider("worker", new Run()).check(olds, news);

describe("a state of schema version 1", () => {
    for (const [title, settings] of Object.entries(OLD_SETTINGS)) {
        it(`with ${title} opens with the default drain settings, and without a rule`, () => {
            const outs = readNodeOutputs(oldOutputs(settings));
            assert.deepEqual(inputsFromOutputs(outs).drain, DEFAULT_DRAIN);
            assert.doesNotMatch(
                JSON.stringify(encodeOutputs(outs)),
                /"(defaults|onFailure|deleteLocalData|recreateClaims)"/,
            );
        });

        it(`with ${title} passes \`check\` when ignoreChanges hands its inputs back`, async () => {
            const { inputs, failures } = await check(oldInputs(settings), oldInputs(settings));
            assert.deepEqual(failures, []);
            assert.deepEqual([inputs["drain"], inputs["defaults"]], [DEFAULT_DRAIN, undefined]);
        });

        it(`with ${title} shows no change, also after a refresh has migrated only the outputs`, () => {
            const refreshed = encodeOutputs(readNodeOutputs(oldOutputs(settings)));
            assert.equal(refreshed["schemaVersion"], SCHEMA_VERSION);
            for (const outs of [oldOutputs(settings), refreshed])
                for (const inputs of [oldInputs(settings), PROGRAM])
                    assert.equal(diff(outs, inputs, silentLog).changes, false);
        });
    }

    it("keeps the rules and the waiver that remain inputs", () => {
        const kept = { protection: "none", rules: [{ namespace: "cache", volumes: "discard" }] };
        const old = { drain: { ...kept, onFailure: "continue", deleteLocalData: true, recreateClaims: true } };
        assert.deepEqual(migrateInputs(old), { drain: kept });
        assert.deepEqual(migrateOutputs(old), { drain: kept, schemaVersion: SCHEMA_VERSION });
    });

    it("restarts a worker only for an urgent revision that it has not followed", () => {
        const revisionOf = (any: number, urgent: number) => {
            const outs = { ...storedOutputs(), workerSettings: { any, urgent }, schemaVersion: 1 };
            return readNodeOutputs(outs).workerSettings;
        };
        const worker = { ...oldOutputs({}), workerSettings: { any: 1, urgent: 1 } };
        const changes = (any: number, urgent: number): boolean =>
            diff(worker, PROGRAM, silentLog, undefined, revisionOf(any, urgent)).changes;
        assert.deepEqual([changes(3, 1), changes(3, 3)], [false, true]);
    });

    it("differs from the current schema, in which a worker follows every revision", () => {
        const worker = { ...storedOutputs(PROGRAM), workerSettings: { any: 3, urgent: 1 } };
        const changes = (any: number): boolean =>
            diff(worker, PROGRAM, silentLog, undefined, { any, urgent: 1 }).changes;
        assert.deepEqual([changes(3), changes(4)], [false, true]);
    });
});

describe("a state of schema version 2", () => {
    it("shows no change if its outputs have `defaults` and `drain.onFailure`", () => {
        const drain = { ...objectOrEmpty(DEFAULT_DRAIN), onFailure: "fail" };
        const outs = { ...storedOutputs(PROGRAM), defaults: "v1", drain };
        assert.equal(diff(outs, PROGRAM, silentLog).changes, false);
    });
});

describe("a stack export of schema version 1", () => {
    const old = { role: "worker", defaults: "v1", drain: { protection: "standard", deleteLocalData: true } };
    const migrated = { role: "worker", drain: { protection: "strict" } };
    const urn = buildNodeUrn("organization/mke/test/mke:index:WorkerPool::w-a", "worker");
    const parse = (deployment: RawObject): StackState => parseStackExport(JSON.stringify({ deployment })) as StackState;

    it("has the inputs and outputs of its nodes migrated", () => {
        const [node] = migrateStackState(parse({ resources: [{ urn, inputs: old, outputs: old }] })).resources;
        assert.deepEqual([node?.inputs, node?.outputs], [migrated, { ...migrated, schemaVersion: SCHEMA_VERSION }]);
    });

    it("gets no outputs for a pending create", () => {
        const state = parse({ pending_operations: [{ type: "creating", resource: { urn, inputs: old } }] });
        const [node] = migrateStackState(state).pendingCreates;
        assert.deepEqual([node?.inputs, node?.outputs], [migrated, {}]);
    });

    it("keeps other resources unchanged, even a node's child", () => {
        const urns = ["urn:pulumi:test::mke::acme:index:Vm::vm", urn.replace(/::w-a$/, "$acme:index:Vm::vm")];
        const state = parse({ resources: urns.map((other) => ({ urn: other, inputs: old, outputs: old })) });
        assert.deepEqual(migrateStackState(state), state);
    });
});

describe("a stored drain.concurrency", () => {
    async function changes(stored: number, maxUnavailable: number | string, drain?: RawObject): Promise<boolean> {
        const pool = { name: "web", maxUnavailable };
        const outs = oldOutputs({ pool, drain: { ...OLD_DRAIN, concurrency: stored } });
        const { inputs, failures } = await check({}, { ...MINIMAL_INPUTS, pool, drain, intent: { hostCount: 8 } });
        assert.deepEqual(failures, []);
        assert.notEqual(objectOrEmpty(inputs["drain"])["concurrency"], stored);
        return diff(outs, inputs, silentLog).changes;
    }

    for (const maxUnavailable of [3, "50%"])
        it(`of 1 is no change if the default follows a maxUnavailable of ${maxUnavailable}`, async () => {
            assert.equal(await changes(1, maxUnavailable), false);
        });

    it("is a change if the program sets another value, or deletes its own", async () => {
        assert.deepEqual([await changes(1, 3, { concurrency: 2 }), await changes(2, 3)], [true, true]);
    });
});
