import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Deadline } from "../../provider/basics/deadline";
import { ConnectionError, LockError, OtherMachineError, RefusedError } from "../../provider/basics/errors";
import type { HostMarker } from "../../provider/model/host";
import { markAdopted, reconcileLabels } from "../../provider/stages/node/mark-node";
import { preflight } from "../../provider/stages/checks/preflight";
import { nothingToDo } from "../../provider/stages/stage";
import {
    writeHostMarker,
    recordCreatedItems,
    getCreatedItems,
    recordJoin,
    buildOperationRecord,
    recordReconfigure,
} from "../../provider/stages/record-operation";
import { blankHost, cluster, CLUSTER_ID, memberId, NOW, TOKEN } from "../decide/build";
import { callsStartingWith } from "../world/support/fake-calls";
import { type OperationFixture, type OperationFixtureOptions, buildOperation } from "../world/support/fake-operation";
import { stageOutcome } from "../world/support/stage-outcome";

const soon = (): Deadline => Deadline.after(5000);
const OWNER = "organization/mke/test/n";

describe("the record of an operation", () => {
    it("contains the owner, action, target and previous members", () => {
        const { operation } = buildOperation();
        const add = {
            id: "operation-1",
            kind: "add",
            owner: OWNER,
            target: "10.0.0.3",
            nodeName: "c3",
            baseline: ["f01", "f02", "f03"],
        };
        assert.deepEqual(buildOperationRecord(operation, "add"), add);
        assert.deepEqual(buildOperationRecord(operation, "remove", memberId("c3")), {
            ...add,
            kind: "remove",
            removing: "f03",
        });
    });

    it("stores a reconfiguration's settings only on the host, not in the Lease", async () => {
        const records: unknown[] = [];
        const { operation } = buildOperation({
            lock: { record: async (record) => void records.push(record) },
            target: { writeMarker: async ({ operation: record }) => void records.push(record) },
        });
        const record = buildOperationRecord(operation, "reinstall");
        const settings = [{ installFlags: ["--env=PASSWORD=secret"], taints: [] }];
        await recordReconfigure(operation, { ...record, restart: true, settings });
        const inLock = { ...record, restart: true };
        assert.deepEqual(records, [inLock, { ...inLock, settings }]);
    });

    it("is written to the lock, unless the lock was lost", async () => {
        const lost = new LockError({ stage: "holding the lock", what: "lost" });
        const world = buildOperation({ lock: { record: () => Promise.reject(lost) } });
        await assert.rejects(recordJoin(world.operation), lost);
        assert.deepEqual(world.calls, ["lock record add"]);
    });
});

describe("writing a host's marker", () => {
    it("leaves the host unchanged if its machine or marker differs from the plan", async () => {
        for (const [thrown, changed] of [
            [new OtherMachineError({ stage: "marking", what: "another machine" }), false],
            [new ConnectionError({ stage: "marking", what: "cut off" }), true],
        ] as const) {
            const { operation } = buildOperation({ target: { writeMarker: () => Promise.reject(thrown) } });
            await assert.rejects(writeHostMarker(operation, buildOperationRecord(operation, "add"), soon()), thrown);
            assert.equal(operation.progress.hostChanged, changed);
        }
    });
});

describe("the list of managed items on a host", () => {
    const none = { files: [], directories: [], selinux: [], units: [] };

    it("is recorded with the running operation, and kept after it completes", async () => {
        const markers: HostMarker[] = [];
        const { operation } = buildOperation({ target: { writeMarker: async (marker) => void markers.push(marker) } });
        await writeHostMarker(operation, buildOperationRecord(operation, "add"), soon());
        await recordCreatedItems(operation, { files: ["/a"] }, soon());
        await recordCreatedItems(operation, { files: ["/a", "/b"], directories: ["/d"] }, soon());
        await recordCreatedItems(operation, { files: ["/b"] }, soon());
        await writeHostMarker(operation, undefined, soon());
        assert.deepEqual(
            markers.map(({ operation: record, put }) => [record?.kind, put]),
            [
                ["add", undefined],
                ["add", { ...none, files: ["/a"] }],
                ["add", { ...none, files: ["/a", "/b"], directories: ["/d"] }],
                [undefined, { ...none, files: ["/a", "/b"], directories: ["/d"] }],
            ],
        );
    });

    it("is inherited from an earlier operation without changing its record, but not from a cloned disk", async () => {
        const identity = {
            owner: OWNER,
            token: TOKEN,
            role: "controller",
            nodeName: "c3",
            clusterId: CLUSTER_ID,
        } as const;
        const record = { ...buildOperationRecord(buildOperation().operation, "add"), id: "earlier" };
        const marker = {
            version: 1,
            ...identity,
            machineId: "machine-c3",
            operation: record,
            put: { ...none, files: ["/a"] },
        } as const;
        const markers: HostMarker[] = [];
        const target = { writeMarker: async (written: HostMarker): Promise<void> => void markers.push(written) };
        const { operation } = buildOperation({ hostFacts: blankHost("c3", { marker }), target });
        await recordCreatedItems(operation, { files: ["/b"] }, soon());
        assert.deepEqual(markers[0]?.put?.files, ["/a", "/b"]);
        assert.equal(markers[0].operation?.id, "earlier");
        const copied = { ...marker, machineId: "another" };
        assert.equal(
            getCreatedItems(buildOperation({ hostFacts: blankHost("c3", { marker: copied }) }).operation),
            undefined,
        );
    });
});

describe("a host's marker", () => {
    const marked = async (
        options: OperationFixtureOptions = {},
    ): Promise<{ world: OperationFixture; markers: HostMarker[] }> => {
        const markers: HostMarker[] = [];
        const world = buildOperation({
            ...options,
            target: { writeMarker: async (marker) => void markers.push(marker) },
        });
        await writeHostMarker(world.operation, buildOperationRecord(world.operation, "add"), soon());
        await writeHostMarker(world.operation, undefined, soon());
        return { world, markers };
    };

    it("records the owner, cluster, machine and running operation", async () => {
        const { world, markers } = await marked();
        const settled = {
            version: 1,
            owner: OWNER,
            token: TOKEN,
            role: "controller",
            nodeName: "c3",
            clusterId: CLUSTER_ID,
            machineId: "machine-c3",
        };
        assert.deepEqual(markers, [{ ...settled, operation: buildOperationRecord(world.operation, "add") }, settled]);
    });

    it("counts as a change even if its write fails, because the write may have been applied", async () => {
        const world = buildOperation({ target: { writeMarker: () => Promise.reject(new Error("connection lost")) } });
        assert.equal(world.operation.progress.hostChanged, false);
        await assert.rejects(writeHostMarker(world.operation, undefined, soon()), /connection lost/);
        assert.equal(world.operation.progress.hostChanged, true);
    });
});

describe("marking a Node", () => {
    const ownerOf = (name: string): object => ({
        "pulumi-mke/owner": OWNER,
        "pulumi-mke/token": TOKEN,
        "pulumi-mke/pool": null,
        "pulumi-mke/machine-id": `machine-${name}`,
    });
    const changes = ({ calls }: OperationFixture): string[] => callsStartingWith(calls, "kube annotate", "kube label");
    const annotated = (node: string, annotations: object): string =>
        `kube annotateNode ${node} ${JSON.stringify(annotations)}`;

    /** What is written on the Node of a host whose kubelet uses that server. */
    const markedBeside = async (name: string, apiServer: string | undefined): Promise<string[]> => {
        const world = buildOperation({ name, hostFacts: { ...blankHost(name), apiServer } });
        await markAdopted(world.operation, undefined);
        return changes(world);
    };

    it("records the owner and, for a worker, its kubelet's API server", async () => {
        const server = "https://10.0.0.1:6443";
        const worker = annotated("w1", { ...ownerOf("w1"), "pulumi-mke/api-server": server });
        assert.deepEqual(await markedBeside("w1", server), [worker]);
        assert.deepEqual(await markedBeside("c3", server), [annotated("c3", ownerOf("c3"))]);
    });

    it("keeps the recorded API server if none was read", async () => {
        assert.deepEqual(await markedBeside("w1", undefined), [annotated("w1", ownerOf("w1"))]);
    });

    it("records the pool", async () => {
        const world = buildOperation({ name: "w1", inputs: { pool: { name: "web", maxUnavailable: 1 } } });
        await markAdopted(world.operation, undefined);
        assert.deepEqual(changes(world), [annotated("w1", { ...ownerOf("w1"), "pulumi-mke/pool": "web" })]);
    });

    it("applies the program's labels", async () => {
        const world = buildOperation({ inputs: { labels: { "node-role.kubernetes.io/infra": "" } } });
        await markAdopted(world.operation, undefined);
        assert.deepEqual(changes(world).slice(0, 1), [
            'kube labelNode c3 {"node-role.kubernetes.io/infra":""} {"pulumi-mke/labels":"node-role.kubernetes.io/infra"}',
        ]);
    });

    it("is skipped for a controller without a Node", async () => {
        const world = buildOperation({ inputs: { role: "controller", labels: { zone: "a" } } });
        await markAdopted(world.operation, undefined);
        assert.deepEqual(world.calls, ["c3 writeMarker controller settled"]);
    });

    it("drops the labels that the program no longer has, and only those", async () => {
        const world = buildOperation({ inputs: { labels: { zone: "b" } } });
        await reconcileLabels(world.operation, { zone: "a", disk: "ssd" });
        assert.deepEqual(changes(world), ['kube labelNode c3 {"disk":null,"zone":"b"} {"pulumi-mke/labels":"zone"}']);
        assert.deepEqual(
            await stageOutcome(buildOperation(), (operation) => reconcileLabels(operation, {})),
            nothingToDo("no labels"),
        );
    });

    it("drops managed labels that only the Node's annotation records", async () => {
        const facts = cluster();
        const nodes = facts.nodes.map((node) =>
            node.name === "c3" ? { ...node, annotations: { "pulumi-mke/labels": "disk,zone" } } : node,
        );
        const world = buildOperation({ cluster: { ...facts, nodes }, inputs: { labels: { zone: "b" } } });
        await reconcileLabels(world.operation, {});
        assert.equal(changes(world)[0], 'kube labelNode c3 {"disk":null,"zone":"b"} {"pulumi-mke/labels":"zone"}');
    });
});

describe("pre-flight", () => {
    it("refuses a host and lists all its problems", async () => {
        const world = buildOperation({ hostFacts: blankHost("c3", { cpus: 0, memoryMiB: 10 }) });
        await assert.rejects(
            preflight(world.operation),
            (error: Error) =>
                error instanceof RefusedError && /CPUs: 0 found.*\n +memory: 10 MiB found/.test(error.message),
        );
        assert.deepEqual(world.calls, ["c3 probe"]);
        await preflight(buildOperation().operation);
    });

    it("rereads the clocks, because the plan's facts may be minutes old", async () => {
        const old = blankHost("c3", { clock: 1 });
        const now = blankHost("c3");
        await preflight(buildOperation({ hostFacts: old, target: { probe: async () => now } }).operation);
        const slow = buildOperation({ hostFacts: now, target: { probe: async () => old } });
        await assert.rejects(preflight(slow.operation), /its clock is \d+ s behind the API server's/);
        const checks = { ...slow.operation.inputs.preflight, maxClockSkew: false } as const;
        const off = { ...slow.operation, inputs: { ...slow.operation.inputs, preflight: checks } };
        const looks = callsStartingWith(slow.calls, "c3 probe").length;
        await preflight(off);
        assert.equal(callsStartingWith(slow.calls, "c3 probe").length, looks);
    });

    it("compares the host's clock with the API server's before and after the host was asked", async () => {
        const check = (ahead: number, answeredAfter: number): Promise<unknown> => {
            let now = NOW;
            const clock = NOW / 1000 + ahead;
            const probe = async () => {
                now += answeredAfter * 1000;
                return blankHost("c3", { clock });
            };
            return preflight(buildOperation({ target: { probe }, kube: { now: () => now } }).operation);
        };
        await check(50, 20);
        await check(-31, 20);
        await assert.rejects(check(50, 0), /its clock is 49 s ahead of the API server's/);
        await assert.rejects(check(-40, 20), /its clock is 39 s behind the API server's/);
    });
});
