import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { API_SERVER_ANNOTATION } from "../../../provider/decide/host/names";
import { planRemove } from "../../../provider/decide/plans/plan";
import {
    apiAccessAfterRemoval,
    apiServerNamesToResolve,
    findStrandedWorkers,
} from "../../../provider/decide/api-access/stranded-workers";
import type { ClusterFacts, WorkerServer } from "../../../provider/model/cluster";
import { cluster, node } from "../build";
import { leaving, refused, removed } from "../situations";

const describeStrandedWorkers = (...args: Parameters<typeof findStrandedWorkers>): string[] =>
    findStrandedWorkers(...args).map(({ reason }) => reason);
const LEAVING = ["10.0.0.3", "fd00::3"];

/** w1, marked with that server, beside the controllers. */
function marked(server: string | undefined, change: Partial<ClusterFacts> = {}): ClusterFacts {
    const annotations: Record<string, string> = server === undefined ? {} : { [API_SERVER_ANNOTATION]: server };
    return cluster({ nodes: [...cluster().nodes, node("w1", { annotations })], ...change });
}

const isStranded = (...[server, access, resolvedApiHosts = {}]: Asked): boolean =>
    describeStrandedWorkers(marked(server, { resolvedApiHosts }), LEAVING, access).length > 0;
type Asked = [
    server: string | undefined,
    access?: Parameters<typeof describeStrandedWorkers>[2],
    resolved?: Record<string, string[]>,
];

describe("workers that a removal strands", () => {
    it("are those that reach the API through the controller that leaves", () => {
        assert.deepEqual(describeStrandedWorkers(marked("https://10.0.0.3:6443"), LEAVING), [
            "worker w1 reaches the API through 10.0.0.3",
        ]);
        assert.ok(isStranded("https://[fd00::3]:6443"));
        assert.ok(!isStranded("https://10.0.0.2:6443"));
    });

    it("include workers with an unknown API server if the cluster has no load balancer", () => {
        assert.deepEqual(describeStrandedWorkers(marked(undefined), LEAVING), [
            "it is not known which API server worker w1 uses",
        ]);
        assert.ok(isStranded("nonsense"));
        assert.ok(!isStranded(undefined, { apiAccess: "external", externalAddress: "10.0.0.100" }));
        assert.ok(!isStranded(undefined, { apiAccess: "node-local" }));
    });

    it("are never those that use the external address, or a balancer of their own", () => {
        const external = { apiAccess: "external", externalAddress: "api.example.com" } as const;
        assert.ok(!isStranded("https://API.example.com.:6443", external));
        for (const local of ["127.0.0.1", "localhost", "[::1]"]) assert.ok(!isStranded(`https://${local}:7443`));
    });

    it("include workers whose annotation names the controller, regardless of the current configuration", () => {
        assert.ok(isStranded("https://10.0.0.3:6443", { apiAccess: "external", externalAddress: "10.0.0.100" }));
        assert.ok(isStranded("https://10.0.0.3:6443", { apiAccess: "node-local" }));
    });

    it("include workers whose server name resolves only to that controller, or not at all", () => {
        const name = "https://c3.example.com:6443";
        assert.ok(isStranded(name, {}, { "c3.example.com": ["10.0.0.3", "fd00::3"] }));
        assert.ok(!isStranded(name, {}, { "c3.example.com": ["10.0.0.3", "10.0.0.2"] }));
        assert.ok(!isStranded(name, {}, { "c3.example.com": ["10.0.0.2"] }));
        assert.ok(isStranded(name));
        assert.ok(isStranded(name, {}, { "c3.example.com": [] }));
    });

    it("need DNS lookups only for host names", () => {
        const urls = [
            "https://10.0.0.3:6443",
            "https://localhost:7443",
            "https://c3.example.com:6443",
            "nonsense",
            undefined,
        ];
        assert.deepEqual([...apiServerNamesToResolve(urls)], [["c3.example.com", 6443]]);
    });

    it("are decided by what the worker reports, over its annotation and the helper's DNS", () => {
        const count = (recorded: string, w1: WorkerServer): number =>
            describeStrandedWorkers(
                marked(recorded, { workerServers: { w1 }, resolvedApiHosts: { api: ["10.0.0.2"] } }),
                LEAVING,
            ).length;
        assert.equal(count("https://127.0.0.1:7443", { url: "https://10.0.0.3:6443" }), 1);
        assert.equal(count("https://10.0.0.3:6443", { url: "https://127.0.0.1:7443" }), 0);
        assert.equal(count("https://api:6443", { url: "https://api:6443", addresses: ["10.0.0.3"] }), 1);
    });

    it("exclude those that use a virtual IP which the controller holds for now", () => {
        const facts = marked("https://10.0.0.100:6443", { virtualAddresses: ["10.0.0.100"] });
        assert.deepEqual(describeStrandedWorkers(facts, [...LEAVING, "10.0.0.100"]), []);
    });

    it("include those whose external address is a name for that controller alone", () => {
        const access = { apiAccess: "external", externalAddress: "api" } as const;
        for (const server of ["https://api:6443", undefined]) {
            const leadingTo = (address: string) =>
                leaving({ cluster: marked(server, { resolvedApiHosts: { api: [address] } }), ...access });
            assert.equal(refused(planRemove(leadingTo("10.0.0.3"))).topic, "stranded-workers");
            assert.ok(removed(leadingTo("10.0.0.100")));
        }
    });
});

describe("an external address that is the leaving controller's own", () => {
    it("does not count as a load balancer", () => {
        const access = { apiAccess: "external", externalAddress: "10.0.0.3" } as const;
        assert.deepEqual(apiAccessAfterRemoval(["10.0.0.3"], access), {});
        assert.deepEqual(apiAccessAfterRemoval(["10.0.0.2"], access), access);
        for (const server of ["https://10.0.0.3:6443", undefined]) {
            const plan = planRemove(leaving({ cluster: marked(server), ...access }));
            assert.equal(refused(plan).topic, "stranded-workers");
        }
    });

    it("counts as a load balancer if it is a floating IP", () => {
        const access = { apiAccess: "external", externalAddress: "10.0.0.100" } as const;
        const host = leaving().host;
        assert.ok(host);
        const holder = { ...host, addresses: [...host.addresses, "10.0.0.100"] };
        assert.ok(removed(leaving({ host: holder, cluster: marked("https://10.0.0.100:6443"), ...access })));
    });
});

describe("a worker whose node-local load balancer is no longer updated", () => {
    const stranded = (servers: string[], change: Partial<ClusterFacts> = {}): string[] =>
        describeStrandedWorkers(marked("https://[::1]:7443", { frozenServers: { w1: servers }, ...change }), LEAVING);

    it("is stranded by the removal of the last controller that it knows", () => {
        assert.match(stranded(["10.0.0.3", "10.0.0.99"]).join(), /w1 runs an older minor version.*10\.0\.0\.3/);
        assert.deepEqual(stranded(["10.0.0.3", "10.0.0.2"]), []);
    });

    it("cannot rely on an unhealthy controller", () => {
        const members = cluster().members.map((one) =>
            one.name === "c2" ? { ...one, health: "unhealthy" as const } : one,
        );
        assert.equal(stranded(["10.0.0.3", "10.0.0.2"], { members }).length, 1);
    });

    it("may know a controller by an API address that is not its etcd address", () => {
        const controlNodes = cluster().controlNodes.map((one) =>
            one.name === "c2" ? { ...one, addresses: ["10.9.0.2"] } : one,
        );
        assert.deepEqual(stranded(["10.0.0.3", "10.9.0.2"], { controlNodes }), []);
    });

    it("does not block the removal of a controller that it never knew", () => {
        assert.deepEqual(stranded(["10.0.0.99"]), []);
    });
});
