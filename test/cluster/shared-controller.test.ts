import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { type Clock, install } from "@sinonjs/fake-timers";
import { afterEach, before, beforeEach, describe, it } from "mocha";
import { stringify } from "yaml";
import type { Etcd } from "../../provider/adapters/etcd";
import type { HostView } from "../../provider/adapters/host";
import { Deadline } from "../../provider/basics/deadline";
import { RefusedError } from "../../provider/basics/errors";
import { readCluster } from "../../provider/cluster/cluster-view";
import type { ControllerClientFactory } from "../../provider/cluster/controller";
import { type ClusterConnection, connectCluster, type HelperRequest } from "../../provider/cluster/helper";
import type { HostFacts } from "../../provider/model/host";
import { readCachedCluster } from "../../provider/cluster/snapshot-cache";
import type { Connection } from "../../provider/model/inputs";
import { silentLog } from "../../provider/basics/log";
import { loopbackHost } from "../world/support/loopback-host";
import { TestCa } from "../world/support/pki";
import { CLUSTER_ID, controllerFacts, ETCD_CLUSTER_ID, fakeEtcd, fakeKube, MEMBERS } from "./fakes";

const LOGIN = { user: "root", port: 22, privateKey: "a key", dialErrorLimit: 1, perDialTimeout: 1 } as Connection;

describe("the shared connection to a controller", () => {
    let adminConf: string;
    let world: FakeControlPlane;
    /** Timers go on as always, and faster where something is waited for. */
    let clock: Clock;
    const realNow = performance.now.bind(performance);

    before(async () => {
        const ca = await TestCa.create();
        const { cert, key } = await ca.issue("CN=kubernetes-admin");
        const encode = (text: string): string => Buffer.from(text).toString("base64");
        adminConf = stringify({
            clusters: [{ cluster: { "certificate-authority-data": encode(ca.cert) } }],
            users: [{ user: { "client-certificate-data": encode(cert), "client-key-data": encode(key) } }],
        });
    });
    beforeEach(() => {
        clock = install({ toFake: ["setTimeout", "clearTimeout"], shouldAdvanceTime: true });
        world = new FakeControlPlane(adminConf);
    });
    afterEach(() => {
        clock.uninstall();
        performance.now = realNow;
    });

    /** As if so many milliseconds had passed. */
    const pass = (milliseconds: number): void => {
        const now = performance.now.bind(performance);
        performance.now = () => now() + milliseconds;
    };
    const until = async (isTrue: () => boolean): Promise<void> => {
        while (!isTrue()) await clock.tickAsync(100);
    };
    const change = (more?: Partial<HelperRequest>) => world.connect(more);
    const read = (more?: Partial<HelperRequest>) => world.connect({ isReadOnlyCaller: true, ...more });

    it("is opened once for concurrent changes, with one probe per controller", async () => {
        const found = await Promise.all(Array.from({ length: 50 }, () => change()));
        assert.deepEqual(world.counts, { probes: 3, files: 12, kubes: 3, etcds: 3, closed: 0 });
        assert.equal(new Set(found.map(({ kube }) => kube)).size, 1);
    });

    it("is inspected again for every later change, but keeps its clients", async () => {
        const first = await change();
        const second = await change();
        assert.equal(second.kube, first.kube);
        assert.deepEqual(world.counts, { probes: 4, files: 12, kubes: 3, etcds: 3, closed: 0 });
    });

    it("is queried again, but not probed, if it only confirms the cluster of the previous helper", async () => {
        await change();
        await change();
        assert.deepEqual([world.counts.probes, world.identified], [4, 6]);
        // One was restored alone meanwhile.
        world.etcdIds.set("10.0.0.2", 0xdefn);
        await assert.rejects(change(), /different etcd/);
    });

    it("is probed again before it takes over from the previous helper", async () => {
        await change();
        world.facts.set("10.0.0.1", { ...controllerFacts(1), status: { state: "unresponsive", reason: "no socket" } });
        world.facts.set("10.0.0.2", { ...controllerFacts(2), dropIns: ["new.toml"] });
        const { address, dropIns } = (await change()).helperControllerFacts;
        assert.deepEqual([address, dropIns], ["10.0.0.2", ["new.toml"]]);
    });

    it("is checked again for a caller that arrives after a check has begun", async () => {
        const [first, second] = [gate(), gate()];
        world.before = first.opened;
        const asking = change();
        while (world.counts.probes < 3) await turn();
        const later = change();
        world.before = second.opened;
        first.open();
        assert.equal((await asking).helperControllerFacts.etcdClusterId, ETCD_CLUSTER_ID);
        // One was restored alone meanwhile.
        world.etcdIds.set("10.0.0.2", 0xdefn);
        second.open();
        await assert.rejects(
            later,
            (error: Error) => error instanceof RefusedError && /different etcd/.test(error.message),
        );
    });

    it("serves any number of readers without a remote command", async () => {
        await Promise.all(Array.from({ length: 50 }, () => read()));
        for (let time = 0; time < 10; time += 1) {
            pass(3000);
            await read();
        }
        const { probes, files } = world.counts;
        assert.deepEqual({ probes, files }, { probes: 1, files: 4 });
        assert.equal(world.identified, 11, "its cluster is asked for every two seconds");
        pass(31_000);
        await read();
        assert.equal(world.counts.probes, 2, "its configuration may be a minute old");
    });

    it("shares an inspection in progress among readers", async () => {
        const { opened, open } = gate();
        world.before = opened;
        const first = read();
        while (world.counts.probes === 0) await turn();
        const later = [read(), read()];
        open();
        const ways = new Set((await Promise.all([first, ...later])).map(({ kube }) => kube));
        assert.deepEqual([ways.size, world.counts.probes, world.identified], [1, 1, 1]);
    });

    it("is checked again for readers after a failure", async () => {
        const connection = await read();
        world.etcdIds.set("10.0.0.1", 0xdefn);
        await assert.rejects(readCachedCluster(connection, Deadline.after(120_000)), /is not in the list/);
        const { helperControllerFacts } = await read();
        assert.deepEqual([helperControllerFacts.etcdClusterId, world.counts.probes], [0xdefn, 2]);
    });

    it("is never served from the cache for the last remaining controller", async () => {
        const [targetAsHelper] = world.candidates();
        const lone = (): Promise<ClusterConnection> =>
            read({
                candidates: [],
                expectedCluster: { clusterId: CLUSTER_ID },
                ...(targetAsHelper && { targetAsHelper }),
            });
        world.members = MEMBERS.slice(0, 1);
        const { kube } = await lone();
        assert.equal((await lone()).kube, kube);
        world.facts.set("10.0.0.1", { ...controllerFacts(1), status: { state: "unresponsive", reason: "no socket" } });
        await assert.rejects(lone(), { kind: "lone-controller" });
    });

    it("is replaced after SSH is lost, without disturbing users of the old one", async () => {
        const first = await read();
        world.lose("10.0.0.1");
        const second = await read();
        assert.notEqual(second.kube, first.kube);
        assert.equal(world.counts.closed, 0);
        const answers = await Promise.all([first, second].map((one) => readCluster(one, {}, Deadline.after(120_000))));
        assert.deepEqual(answers[0], answers[1]);
    });

    it("is replaced if the machine has changed or k0s has restarted", async () => {
        const first = await change();
        world.facts.set("10.0.0.1", withInvocation("another"));
        const second = await change();
        assert.notEqual(second.kube, first.kube);
        assert.equal(second.etcd, (await change()).etcd);
        world.facts.set("10.0.0.1", { ...withInvocation("another"), machineId: "another machine" });
        const third = await change();
        assert.notEqual(third.kube, second.kube);
        assert.equal(third.helperControllerFacts.machineId, "another machine");
    });

    it("is replaced if its clients fail and new ones work", async () => {
        const first = await change();
        world.broken.add(first.etcd);
        const second = await change();
        assert.equal(second.helperController.address, "10.0.0.1");
        assert.notEqual(second.etcd, first.etcd);
    });

    it("is not shared across credentials, host keys or directories", async () => {
        const connections = await Promise.all([
            read(),
            read({ candidates: world.candidates({ ...LOGIN, privateKey: "another key" }) }),
            read({ candidates: world.candidates({ ...LOGIN, hostKey: "SHA256:another" }) }),
            read({ dataDir: "/elsewhere" }),
            world.connect({ isReadOnlyCaller: true, openHost: (...host) => world.open(...host) }),
        ]);
        assert.equal(new Set(connections.map(({ kube }) => kube)).size, connections.length);
    });

    it("is refused to a caller that pins another cluster", async () => {
        await read();
        await assert.rejects(read({ expectedCluster: { clusterId: "another" } }), /it belongs to another cluster/);
        assert.deepEqual((await read()).helperControllerFacts.clusterId, CLUSTER_ID);
    });

    it("closes with all of its clients some time after its last user, and not before", async () => {
        const [first, second] = [await change(), await change()];
        const third = await read();
        first.close();
        first.close();
        await until(() => world.counts.closed === 4);
        assert.deepEqual(world.closedOf("10.0.0.1"), 0);
        second.close();
        third.close();
        await until(() => world.counts.closed === 6);
        const { kube } = await read();
        assert.notEqual(kube, first.kube);
    });

    it("closes even if it is never used", async () => {
        const refused = [
            async (world: FakeControlPlane) => void world.etcdIds.set("10.0.0.3", 0xdefn),
            async (world: FakeControlPlane) => void (world.pins = { clusterId: "another" }),
            async (world: FakeControlPlane) => void (world.leader = undefined),
            // It comes when nobody waits for it any longer.
            async (world: FakeControlPlane) => {
                const { opened, open } = gate();
                [world.before, world.patience] = [opened, 1];
                void setTimeout(20).then(open);
            },
        ].map(async (prepare) => {
            const one = new FakeControlPlane(adminConf);
            await prepare(one);
            await assert.rejects(one.connect({ expectedCluster: one.pins }), {
                message: /^finding a usable controller: /,
            });
            await until(() => one.counts.closed === 6);
        });
        await Promise.all(refused);
    });
});

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
    let open = (): void => undefined;
    const opened = new Promise<void>((resolve) => (open = resolve));
    return { opened, open };
}

function withInvocation(invocationId: string): HostFacts {
    const facts = controllerFacts(1);
    return { ...facts, status: { ...facts.status, invocationId } as HostFacts["status"] };
}

/** Three controllers that agree, and what was asked of them. */
class FakeControlPlane {
    readonly counts = { probes: 0, files: 0, kubes: 0, etcds: 0, closed: 0 };
    identified = 0;
    /** What a probe waits for. */
    before: Promise<void> = Promise.resolve();
    readonly facts = new Map<string, HostFacts>();
    readonly etcdIds = new Map<string, bigint>();
    pins: HelperRequest["expectedCluster"] = { clusterId: CLUSTER_ID };
    leader: bigint | undefined = 2n;
    members = MEMBERS;
    /** Milliseconds. */
    patience = 120_000;
    readonly broken = new Set<Etcd>();
    private readonly lost = new Set<HostView>();
    private readonly hosts: HostView[] = [];
    private readonly closings: string[] = [];
    private readonly openHost = (...host: Parameters<HelperRequest["openHost"]>): HostView => this.open(...host);

    constructor(private readonly adminConf: string) {}

    candidates(connection: Connection = LOGIN): HelperRequest["candidates"] {
        return [1, 2, 3].map((number) => ({ host: `10.0.0.${number}`, connection }));
    }

    connect(more: Partial<HelperRequest> = {}): Promise<ClusterConnection> {
        const request: HelperRequest = {
            candidates: this.candidates(),
            target: undefined,
            expectedCluster: { clusterId: CLUSTER_ID },
            openHost: this.openHost,
            log: silentLog,
            clients: this.clients,
            dataDir: "/data",
            ...more,
        };
        return connectCluster(request, Deadline.after(this.patience));
    }

    open(address: string, _connection: Connection): HostView {
        const { counts, lost } = this;
        const known = loopbackHost({ address, files: { "/data/pki/admin.conf": this.adminConf } });
        const host: HostView = Object.create(known, {
            isDisconnected: { get: () => lost.has(host) },
            probe: {
                value: async () => {
                    counts.probes += 1;
                    await this.before;
                    return this.facts.get(address) ?? controllerFacts(Number(address.split(".")[3]));
                },
            },
            readFile: {
                value: (path: string, deadline: Deadline) => {
                    counts.files += 1;
                    return known.readFile(path, deadline);
                },
            },
        }) as HostView;
        this.hosts.push(host);
        return host;
    }

    lose(address: string): void {
        for (const host of this.hosts) if (host.address === address) this.lost.add(host);
    }

    closedOf(address: string): number {
        return this.closings.filter((one) => one === address).length;
    }

    private readonly clients: ControllerClientFactory = {
        kube: ({ address }) => {
            this.counts.kubes += 1;
            const kube = fakeKube({}, () => this.close(address));
            return kube;
        },
        etcdCredentials: async (host, _dataDir, deadline) => {
            await host.readFile("etcd", deadline);
            return { ca: Buffer.alloc(0), cert: Buffer.alloc(0), key: Buffer.alloc(0) };
        },
        etcd: async ({ address }) => {
            this.counts.etcds += 1;
            const answers = {
                status: async () => {
                    this.identified += 1;
                    if (this.broken.has(etcd)) throw new Error("the connection was closed");
                    return { memberId: BigInt(address.split(".")[3] ?? ""), leaderId: this.leader, learner: false };
                },
                members: async () => ({
                    clusterId: this.etcdIds.get(address) ?? ETCD_CLUSTER_ID,
                    members: this.members,
                }),
            };
            const etcd: Etcd = fakeEtcd(answers, () => this.close(address));
            return etcd;
        },
    };

    private close(address: string): void {
        this.counts.closed += 1;
        this.closings.push(address);
    }
}
