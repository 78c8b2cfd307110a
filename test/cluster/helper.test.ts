import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { stringify } from "yaml";
import { textLog } from "../../provider/basics/log";
import type { Etcd } from "../../provider/adapters/etcd";
import { Deadline } from "../../provider/basics/deadline";
import { omitUndefined } from "../../provider/basics/omit-undefined";
import { ConnectionError, isFailure, RefusedError, TimeoutError, UNREACHABLE } from "../../provider/basics/errors";
import type { ControllerClientFactory } from "../../provider/cluster/controller";
import { REMOVED_ANNOTATION } from "../../provider/cluster/removed-controllers";
import { registeredNodeName } from "../../provider/model/host";
import { caFingerprint as caFingerprintOf } from "../../provider/adapters/host/probe";
import { connectCluster, type HelperRequest } from "../../provider/cluster/helper";
import type { HostFacts } from "../../provider/model/host";
import type { Connection, ControllerAddress } from "../../provider/model/inputs";
import { BRIDGE } from "../decide/build";
import { loopbackHost } from "../world/support/loopback-host";
import { TestCa } from "../world/support/pki";
import { CLUSTER_ID, controllerFacts, ETCD_CLUSTER_ID, fakeEtcd, fakeKube, MEMBERS, refused } from "./fakes";
import { useFakeClock } from "../world/support/fake-clock";

const CONNECTION = { user: "root", port: 22, dialErrorLimit: 1, perDialTimeout: 1 } as Connection;
const address = (number: number): ControllerAddress => ({ host: `10.0.0.${number}`, connection: CONNECTION });

interface Machine {
    readonly facts?: HostFacts;
    readonly files?: Readonly<Record<string, string>>;
    readonly clusterId?: string;
    /** Of its cluster. */
    readonly annotations?: Readonly<Record<string, string>>;
    readonly etcd?: Partial<Record<keyof Etcd, () => unknown>>;
}

describe("finding a helper controller", () => {
    useFakeClock();

    let adminConf: string;
    let caFingerprint: string;
    let opened: string[];
    let lines: string[];
    let details: string[];

    before(async () => {
        const ca = await TestCa.create();
        const { cert, key } = await ca.issue("CN=kubernetes-admin");
        const encode = (text: string): string => Buffer.from(text).toString("base64");
        caFingerprint = caFingerprintOf(ca.cert);
        adminConf = stringify({
            clusters: [{ cluster: { "certificate-authority-data": encode(ca.cert) } }],
            users: [{ user: { "client-certificate-data": encode(cert), "client-key-data": encode(key) } }],
        });
    });

    /** `undefined` for a machine that does not answer; every other one is a controller with what is given. */
    const connect = (machines: Readonly<Record<string, Machine | undefined>>, more: Partial<HelperRequest> = {}) => {
        [opened, lines, details] = [[], [], []];
        const machineAt = (host: string): Machine => machines[host] ?? {};
        const clients: ControllerClientFactory = {
            kube: (via) => {
                const { clusterId, annotations } = machineAt(via.address);
                return fakeKube(omitUndefined({ clusterId, annotations }));
            },
            etcdCredentials: async () => ({ ca: Buffer.alloc(0), cert: Buffer.alloc(0), key: Buffer.alloc(0) }),
            etcd: async (host) => fakeEtcd(machineAt(host.address).etcd),
        };
        const openHost: HelperRequest["openHost"] = (host) => {
            opened.push(host);
            if (machines[host] === undefined) throw refused(host);
            const facts = machineAt(host).facts ?? controllerFacts(Number(host.split(".")[3]));
            return loopbackHost({
                address: host,
                facts,
                files: { "/data/pki/admin.conf": adminConf, ...machineAt(host).files },
            });
        };
        const request: HelperRequest = {
            candidates: [1, 2, 3].map(address),
            target: undefined,
            expectedCluster: { clusterId: CLUSTER_ID },
            openHost,
            log: textLog((text, from) => (from === "debug" ? details : lines).push(text)),
            clients,
            ...more,
        };
        return connectCluster(request, Deadline.after(5000));
    };

    /** What one restored alone from a backup serves: an etcd cluster of its own, and itself as the one member. */
    const restored = (number: number): Machine => ({
        etcd: {
            members: async () => ({ clusterId: 0xdefn, members: MEMBERS.slice(number - 1, number) }),
            status: async () => ({ memberId: BigInt(number), leaderId: BigInt(number), learner: false }),
        },
    });

    it("uses the first usable controller for reads, without contacting the others", async () => {
        const { helperControllerFacts } = await connect({ "10.0.0.1": {}, "10.0.0.2": {} }, { isReadOnlyCaller: true });
        assert.deepEqual(opened, ["10.0.0.1"]);
        assert.deepEqual(helperControllerFacts, {
            address: "10.0.0.1",
            addresses: ["10.0.0.1", BRIDGE],
            machineId: "machine 1",
            nodeName: "c1",
            memberId: 1n,
            clusterId: CLUSTER_ID,
            caFingerprint,
            etcdClusterId: ETCD_CLUSTER_ID,
            k0sVersion: "v1.36.3+k0s.2",
            dataDir: "/data",
            k0sPath: "/opt/k0s",
            args: ["controller"],
            arch: "amd64",
        });
    });

    it("never takes the target, named or under another address", async () => {
        const { helperControllerFacts } = await connect({ "10.0.0.1": {}, "10.0.0.2": {} }, { target: "10.0.0.1" });
        assert.equal(helperControllerFacts.address, "10.0.0.2");
        assert.ok(!opened.includes("10.0.0.1"));
        const facts = controllerFacts(1, { addresses: ["10.0.0.1", "192.168.0.1"] });
        const again = await connect({ "10.0.0.1": { facts }, "10.0.0.2": {} }, { target: "192.168.0.1" });
        assert.equal(again.helperControllerFacts.address, "10.0.0.2");
        assert.match(
            lines.join("\n"),
            /skipping controller 10\.0\.0\.1: it is the target of this operation, under another/,
        );
    });

    it("leaves out what was found to be the target under another address", async () => {
        const found = await connect(
            { "10.0.0.1": {}, "10.0.0.2": {} },
            { target: "c1.example", targetAliases: ["10.0.0.1"] },
        );
        assert.equal(found.helperControllerFacts.address, "10.0.0.2");
    });

    it("skips unreachable, blank, foreign, learner and leaderless controllers, each with its reason", async () => {
        const silent = { state: "unresponsive", reason: "no socket" } as const;
        const status = { memberId: 1n, clusterId: 1n, leaderId: 2n, learner: false, version: "" };
        const machines: Record<string, Machine | undefined> = {
            "10.0.0.1": undefined,
            "10.0.0.2": {
                facts: controllerFacts(2, { status: silent, units: { controller: undefined, worker: undefined } }),
            },
            "10.0.0.3": { clusterId: "another cluster" },
            "10.0.0.4": { etcd: { status: async () => ({ ...status, learner: true }) } },
            "10.0.0.5": { etcd: { status: async () => ({ ...status, leaderId: undefined }) } },
            "10.0.0.6": { etcd: { status: async () => ({ ...status, memberId: 99n }) } },
            "10.0.0.7": { facts: controllerFacts(7, { status: silent }) },
            "10.0.0.8": { files: { "/run/k0s/k0s.yaml": "a: [" } },
            "10.0.0.9": {},
        };
        const candidates = [1, 2, 3, 4, 5, 6, 7, 8, 9].map(address);
        const { helperControllerFacts } = await connect(machines, { candidates });
        assert.equal(helperControllerFacts.address, "10.0.0.9");
        const reasons = lines.map((line) => line.replace("skipping controller 10.0.0.", ""));
        const expected = [
            /^1: connecting: connection refused$/,
            /^3: it belongs to another cluster: another cluster, not 2f0c1c3e/,
            /^4: its etcd member is still a learner$/,
            /^5: its etcd has no leader$/,
            /^6: its etcd is not in its own member list$/,
            /^7: its k0s does not respond \(unit active\): no socket$/,
            /^8: its \/run\/k0s\/k0s.yaml is not YAML$/,
        ];
        assert.equal(reasons.length, expected.length);
        expected.forEach((pattern, index) => assert.match(reasons[index] ?? "", pattern));
    });

    it("skips a controller with another CA than the pinned one", async () => {
        const expectedCluster = { clusterId: CLUSTER_ID, caFingerprint: "sha256:00" };
        await assert.rejects(
            connect({ "10.0.0.1": {} }, { expectedCluster, candidates: [address(1)] }),
            /another CA: sha256:/,
        );
    });

    it("queries all controllers on first contact, and uses the first if they agree", async () => {
        const { helperControllerFacts } = await connect(
            { "10.0.0.1": {}, "10.0.0.2": {}, "10.0.0.3": {} },
            { expectedCluster: {} },
        );
        assert.equal(helperControllerFacts.address, "10.0.0.1");
        assert.deepEqual(opened.sort(), ["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    });

    it("refuses at the first contact when two controllers belong to different clusters, and names both", async () => {
        const machines = { "10.0.0.1": {}, "10.0.0.2": { clusterId: "another" } };
        await assert.rejects(connect(machines, { expectedCluster: {} }), (error: RefusedError) => {
            assert.ok(error instanceof RefusedError);
            assert.match(error.message, /10\.0\.0\.1 has cluster 2f0c1c3e.*\n {2}10\.0\.0\.2 has cluster another/);
            return true;
        });
    });

    for (const [when, expectedCluster] of Object.entries({
        "at the first contact": {},
        "before a change": { clusterId: CLUSTER_ID },
    })) {
        it(`refuses ${when} if only the etcd clusters differ, as after a separate restore`, async () => {
            const machines = { "10.0.0.1": restored(1), "10.0.0.2": {}, "10.0.0.3": {} };
            await assert.rejects(connect(machines, { expectedCluster }), (error: RefusedError) => {
                assert.ok(error instanceof RefusedError);
                assert.match(error.message, /serve different etcd clusters with the same CA and kube-system UID\n/);
                assert.match(error.message, /10\.0\.0\.1 .* etcd def of c1\n/);
                assert.match(error.message, /10\.0\.0\.2 .* etcd abc of c1, c2, c3\n/);
                assert.match(error.message, /The correct one lists all controllers .*Runbook: .*#second-cluster$/s);
                return true;
            });
        });
    }

    it("refuses two restores at one address, which share the etcd cluster ID, but not a member list that catches up", async () => {
        const differingFor = (reads: number): Machine => ({
            etcd: {
                members: async () => ({
                    clusterId: ETCD_CLUSTER_ID,
                    members: reads-- > 0 ? MEMBERS.slice(0, 1) : MEMBERS,
                }),
            },
        });
        await assert.rejects(connect({ "10.0.0.1": differingFor(Infinity), "10.0.0.2": {} }), /#second-cluster$/);
        const { helperController } = await connect({ "10.0.0.1": differingFor(2), "10.0.0.2": {} });
        assert.equal(helperController.address, "10.0.0.1");
    });

    it("succeeds once the conflicting controller is stopped or no longer listed", async () => {
        const stopped = { facts: controllerFacts(1, { status: { state: "unresponsive", reason: "no socket" } }) };
        const found = await connect({ "10.0.0.1": stopped, "10.0.0.2": {}, "10.0.0.3": {} });
        assert.equal(found.helperControllerFacts.address, "10.0.0.2");
        const candidates = [address(2), address(3)];
        const without = await connect({ "10.0.0.1": restored(1), "10.0.0.2": {}, "10.0.0.3": {} }, { candidates });
        assert.equal(without.helperControllerFacts.address, "10.0.0.2");
    });

    it("logs why a candidate was skipped, but for a blank host only at debug", async () => {
        const silent = { state: "unresponsive", reason: "no socket" } as const;
        const blank = (number: number): Machine => ({
            facts: controllerFacts(number, { status: silent, units: { controller: undefined, worker: undefined } }),
        });
        const machines = { "10.0.0.1": blank(1), "10.0.0.2": undefined, "10.0.0.3": {} };
        await connect(machines);
        assert.deepEqual(details, ["skipping controller 10.0.0.1: no controller is installed on it"]);
        assert.deepEqual(lines, ["skipping controller 10.0.0.2: connecting: connection refused"]);
        await connect(machines, { isReadOnlyCaller: true });
        assert.deepEqual([details.length, lines.length], [1, 1]);
        const alone = { candidates: [address(1)], target: "10.0.0.2", targetAsHelper: address(2) };
        await connect({ "10.0.0.1": blank(1), "10.0.0.2": restored(2) }, alone);
        assert.deepEqual([details.length, lines.length], [1, 0]);
        await assert.rejects(connect({ "10.0.0.1": blank(1) }, { candidates: [address(1)] }), {
            message: /\n {2}10\.0\.0\.1: no controller is installed on it\n/,
        });
    });

    it("uses the only member as its own helper if another candidate never got data, but not if it has data", async () => {
        const broken = (etcdDatabase: boolean): Machine => ({
            facts: controllerFacts(1, {
                status: { state: "unresponsive", reason: "no socket" },
                data: { etcdDatabase, etcdDirectories: [] } as unknown as HostFacts["data"],
            }),
        });
        const alone = { candidates: [address(1)], target: "10.0.0.2", targetAsHelper: address(2) };
        const found = await connect({ "10.0.0.1": broken(false), "10.0.0.2": restored(2) }, alone);
        assert.equal(found.helperControllerFacts.address, "10.0.0.2");
        await assert.rejects(connect({ "10.0.0.1": broken(true), "10.0.0.2": restored(2) }, alone), RefusedError);
    });

    it("uses the only member as its own helper once the cluster has recorded the other's removal", async () => {
        const idle: Machine = { facts: controllerFacts(1, { status: { state: "unresponsive", reason: "no socket" } }) };
        const nobody = new ConnectionError({ stage: "connecting", what: "Connection refused", kind: "port-closed" });
        const withoutEtcd: Machine = { etcd: { status: () => Promise.reject(nobody) } };
        const alone = { candidates: [address(1)], target: "10.0.0.2", targetAsHelper: address(2) };
        const removed = { addresses: ["10.0.0.1"], memberId: "1", etcdClusterId: "def" };
        const annotations = { [REMOVED_ANNOTATION]: JSON.stringify([removed]) };
        for (const [gone, kind] of [[idle, RefusedError] as const, [withoutEtcd, ConnectionError] as const]) {
            const found = await connect({ "10.0.0.1": gone, "10.0.0.2": { ...restored(2), annotations } }, alone);
            assert.equal(found.helperControllerFacts.address, "10.0.0.2");
            await assert.rejects(connect({ "10.0.0.1": gone, "10.0.0.2": restored(2) }, alone), (error: Error) => {
                assert.ok(error instanceof kind);
                assert.match(error.message, /none of the controllers can be used/);
                return true;
            });
        }
    });

    it("accepts the lock's record of a removal only if that member has left this etcd cluster", async () => {
        const idle: Machine = { facts: controllerFacts(1, { status: { state: "unresponsive", reason: "no socket" } }) };
        const alone = { candidates: [address(1)], target: "10.0.0.2", targetAsHelper: address(2) };
        const removal = { id: "", kind: "remove", owner: "", target: "10.0.0.1", baseline: ["1", "2"] } as const;
        const connectWith = (fields: object) =>
            connect(
                { "10.0.0.1": idle, "10.0.0.2": restored(2) },
                { ...alone, readUnfinishedRecords: async () => [{ ...removal, removing: "1", ...fields }] },
            );
        assert.equal((await connectWith({})).helperControllerFacts.address, "10.0.0.2");
        for (const fields of [{ baseline: ["1", "7"] }, { target: "10.0.0.3" }, { removing: "2" }])
            await assert.rejects(connectWith(fields), /none of the controllers can be used/);
    });

    it("names the unreachable controllers that keep the target from being its own helper", async () => {
        const killed = { facts: controllerFacts(1, { status: { state: "unresponsive", reason: "no socket" } }) };
        const withoutLeader = { etcd: { status: async () => ({ memberId: 2n, leaderId: undefined, learner: false }) } };
        const alone = { candidates: [address(1)], target: "10.0.0.2", targetAsHelper: address(2) };
        await assert.rejects(connect({ "10.0.0.1": killed, "10.0.0.2": withoutLeader }, alone), {
            message: /none of the controllers can be used\n {2}10\.0\.0\.2: .*\n {2}10\.0\.0\.1: /,
        });
    });

    it("ignores the target's own report, under any address", async () => {
        const voter = (number: number): Machine => ({
            etcd: { status: async () => ({ memberId: BigInt(number), leaderId: 2n, learner: false }) },
        });
        const machines = { "10.0.0.1": restored(1), "10.0.0.2": voter(2), "10.0.0.3": voter(3) };
        const targetAddresses = async (): Promise<string[]> => ["172.17.0.1", "10.0.0.1"];
        const found = await connect(machines, { target: "c1.example.org", targetAddresses });
        assert.equal(found.helperControllerFacts.address, "10.0.0.2");
        assert.deepEqual(lines, [
            "skipping controller 10.0.0.1: it is the target of this operation, under another address",
        ]);
    });

    it("does not wait for long for one that hangs, when another can be used", async () => {
        const hangs = (): Promise<unknown> => new Promise(() => undefined);
        const machines = { "10.0.0.1": { etcd: { members: hangs } }, "10.0.0.2": {}, "10.0.0.3": {} };
        const found = await connect(machines, { otherCandidatesTimeout: 10 });
        assert.equal(found.helperControllerFacts.address, "10.0.0.2");
        assert.deepEqual(lines, ["skipping controller 10.0.0.1: no response in time"]);
    });

    it("retries a slow controller before a change if no other is usable", async () => {
        const slow = new TimeoutError({ stage: "talking over SSH", host: "10.0.0.1", what: "no channel was opened" });
        const members = async (): Promise<unknown> => {
            asked += 1;
            if (asked === 1) throw slow;
            return { clusterId: ETCD_CLUSTER_ID, members: MEMBERS };
        };
        let asked = 0;
        const machines = { "10.0.0.1": { etcd: { members } }, "10.0.0.2": undefined };
        const candidates = [address(1), address(2)];
        await assert.rejects(
            connect(machines, { candidates, isReadOnlyCaller: true }),
            /10\.0\.0\.1: .*no channel was opened/,
        );
        asked = 0;
        const found = await connect(machines, { candidates });
        assert.equal(found.helperControllerFacts.address, "10.0.0.1");
        assert.equal(lines.at(-1), "retrying with a longer timeout: 10.0.0.1");
        await assert.rejects(
            connect({ "10.0.0.1": { etcd: { members: () => Promise.reject(slow) } } }, { candidates: [address(1)] }),
            ({ message }: ConnectionError) => message.split("no channel was opened").length === 2,
        );
    });

    it("lists every candidate's reason if none is usable, and is retryable if one was unreachable", async () => {
        const blank = controllerFacts(2, {
            status: { state: "unresponsive", reason: "" },
            units: { controller: undefined, worker: undefined },
        });
        const machines = { "10.0.0.1": undefined, "10.0.0.2": { facts: blank } };
        const more = {
            candidates: [address(1), address(2)],
            expectedCluster: { clusterId: "nobody knows" },
            target: "10.0.0.2x",
        };
        await assert.rejects(connect(machines, more), (error: ConnectionError) => {
            assert.ok(isFailure(error, UNREACHABLE));
            assert.match(
                error.message,
                /10\.0\.0\.1: connecting: .*\n {2}10\.0\.0\.2: no controller.*\nName a running/,
            );
            return true;
        });
        await assert.rejects(connect(machines, { ...more, candidates: [address(2)] }), RefusedError);
        await assert.rejects(connect(machines, { ...more, candidates: [] }), /no controller is listed\nName a running/);
    });

    const inForce = (storage: unknown): Machine => ({
        files: { "/run/k0s/k0s.yaml": stringify({ spec: { nodeConfig: { spec: { storage } } } }) },
    });
    const answers = controllerFacts(1).status;
    const single = controllerFacts(1, { status: { ...answers, singleNode: true } as HostFacts["status"] });
    const UNSUPPORTED: readonly (readonly [string, Machine, RegExp])[] = [
        ["kine", inForce({ type: "kine", kine: {} }), /its cluster stores its data in kine, which is not supported\n/],
        [
            "an external etcd",
            inForce({ type: "etcd", etcd: { externalCluster: { endpoints: [] } } }),
            /its cluster uses an external etcd, which is not supported\n/,
        ],
        [
            "--single",
            { facts: single },
            /it runs with `--single`, a cluster that nothing can join, which is not supported\n/,
        ],
    ];
    for (const [what, machine, reason] of UNSUPPORTED) {
        it(`refuses a cluster with ${what} in one error with the reason, and never tries again`, async () => {
            const machines = { "10.0.0.1": machine, "10.0.0.2": undefined };
            const candidates = [address(1), address(2)];
            for (const more of [
                { candidates },
                { candidates, isReadOnlyCaller: true },
                { candidates: [], targetAsHelper: address(1) },
            ]) {
                await assert.rejects(connect(machines, more), (error: RefusedError) => {
                    assert.ok(error instanceof RefusedError);
                    assert.match(error.message, reason);
                    assert.match(error.message, /Runbook: .*#storage$/);
                    return true;
                });
            }
            const found = await connect({ ...machines, "10.0.0.2": {} }, { candidates });
            assert.equal(found.helperControllerFacts.address, "10.0.0.2");
        });
    }

    it("treats storage with null fields as k0s's managed etcd", async () => {
        const nobodysEtcd = inForce({ type: "etcd", etcd: { externalCluster: null }, kine: null });
        const found = await connect({ "10.0.0.1": nobodysEtcd }, { candidates: [address(1)] });
        assert.equal(found.helperControllerFacts.address, "10.0.0.1");
    });

    it("explains how to create the first controller if every candidate is blank or the target", async () => {
        const units = { controller: undefined, worker: undefined };
        const blank = (number: number): Machine => ({
            facts: controllerFacts(number, { status: { state: "unresponsive", reason: "" }, units }),
        });
        const machines = { "10.0.0.1": blank(1), "10.0.0.2": blank(2) };
        const more = { candidates: [address(1), address(2)], expectedCluster: {}, target: "10.0.0.2" };
        // A worker; and a controller, which may be the last one of its cluster.
        for (const targetAsHelper of [undefined, address(2)]) {
            await assert.rejects(
                connect(machines, { ...more, ...omitUndefined({ targetAsHelper }) }),
                (error: Error) => {
                    assert.ok(error instanceof RefusedError);
                    assert.match(error.message, /^finding a usable controller on 10\.0\.0\.2: .*no cluster behind/);
                    assert.match(
                        error.message,
                        /The first controller must exist: .*k0sctl or mkectl.*clusters\.md#creating-a-cluster/,
                    );
                    return true;
                },
            );
        }
        await assert.rejects(connect({ ...machines, "10.0.0.1": undefined }, more), (error: Error) => {
            assert.doesNotMatch(error.message, /first controller/);
            return true;
        });
        // A node that was part of a cluster: its controllers were replaced since.
        await assert.rejects(
            connect(machines, { ...more, expectedCluster: { clusterId: CLUSTER_ID } }),
            (error: Error) => {
                assert.match(
                    error.message,
                    /have changed: list the current ones in `cluster\.controllers`[^]*restore it with the new list/,
                );
                return true;
            },
        );
    });

    it("discovers controllers from the cluster if no listed one responds", async () => {
        const expectedCluster = { clusterId: "ours" };
        const machines = { "10.0.0.6": { clusterId: "ours" } };
        const discoverControllers = async (): Promise<ControllerAddress[]> => [address(6)];
        const found = await connect(machines, { expectedCluster, candidates: [address(1)], discoverControllers });
        assert.equal(found.helperControllerFacts.address, "10.0.0.6");
        assert.deepEqual(opened, ["10.0.0.1", "10.0.0.6"]);
    });

    it("discovers controllers through a target that starts to serve during the search", async () => {
        const answers = [[], [address(2)]];
        const found = await connect(
            { "10.0.0.1": {}, "10.0.0.2": {} },
            {
                candidates: [address(1)],
                target: "10.0.0.1",
                targetAsHelper: address(1),
                discoverControllers: async () => answers.shift() ?? [],
            },
        );
        assert.equal(found.helperControllerFacts.address, "10.0.0.2");
    });

    it("returns the helper's k0s.yaml with its effective ports and addresses", async () => {
        const files = {
            "/run/k0s/k0s.yaml": stringify({
                spec: {
                    nodeConfig: { spec: { api: { address: "10.0.0.1", port: 7443 }, images: {} } },
                    k0sVars: { StartupConfigPath: "/etc/k0s/k0s.yaml" },
                },
            }),
            "/etc/k0s/k0s.yaml": "spec: {network: {provider: custom}}",
        };
        const { config, apiPort } = await connect({ "10.0.0.1": { files } });
        assert.equal(apiPort, 7443);
        assert.deepEqual(config, {
            spec: {
                api: { address: "10.0.0.1", port: 7443 },
                storage: { etcd: {} },
                network: { provider: "custom" },
            },
        });
    });
});

describe("the Node name of a host", () => {
    useFakeClock();

    it("is the kubelet's override, else the host's name in lower case", () => {
        const args = ["/k0s", "controller", "--kubelet-extra-args=--v=2 --hostname-override=Node-A --x"];
        const unit = { enabled: true, activeState: "active", subState: "running", restarts: 0, args };
        assert.equal(registeredNodeName({ hostName: "H", units: { controller: unit, worker: undefined } }), "node-a");
        assert.equal(registeredNodeName(controllerFacts(3)), "c3");
    });
});
