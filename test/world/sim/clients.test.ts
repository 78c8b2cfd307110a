/** Tests the simulated etcd and API servers with the standard clients etcd3 and @kubernetes/client-node. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { Etcd3, type IOptions } from "etcd3";
import { afterEach, beforeEach, describe, it } from "mocha";
import { RESOURCES, type Simulation } from ".";
import { autoClose, closeAll, connectSsh, memberId, startWithHosts } from "./test-setup";

/** client-node types its models as classes, but accepts any object with the same fields. */
const asModel = (value: object): never => value as never;

const namesOf = ({ items }: { items: { metadata?: { name?: string } }[] }) =>
    items.map(({ metadata }) => metadata?.name);

const ETCD_MEMBERS = { group: "etcd.k0sproject.io", version: "v1beta1", plural: "etcdmembers" };

/** The clients connect through forwarded ports, as with `ssh -L`. */
describe("the servers of a simulated controller", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startWithHosts(3, { speed: 50 });
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
    });
    afterEach(closeAll);

    async function etcdClientFor(name: string, overrides: Partial<IOptions> = {}): Promise<Etcd3> {
        const { etcdCa, etcdClient } = sim.cluster.pki;
        const client = new Etcd3({
            hosts: `https://127.0.0.1:${await forward(name, 2379)}`,
            credentials: {
                rootCertificate: Buffer.from(etcdCa),
                certChain: Buffer.from(etcdClient.cert),
                privateKey: Buffer.from(etcdClient.key),
            },
            grpcOptions: { "grpc.ssl_target_name_override": "localhost", "grpc.use_local_subchannel_pool": 1 },
            ...overrides,
        });
        return autoClose(client);
    }

    async function kubeClientFor(name: string) {
        const kube = await import("@kubernetes/client-node");
        const config = new kube.KubeConfig();
        const adminConf = sim.getHost(name).files.text("/var/lib/k0s/pki/admin.conf") ?? "";
        config.loadFromString(adminConf.replace("localhost:6443", `localhost:${await forward(name, 6443)}`));
        return {
            core: config.makeApiClient(kube.CoreV1Api),
            leases: config.makeApiClient(kube.CoordinationV1Api),
            customObjects: config.makeApiClient(kube.CustomObjectsApi),
            crds: config.makeApiClient(kube.ApiextensionsV1Api),
        };
    }

    /** Forwards a free local port to the host's port, and returns the local port. */
    async function forward(name: string, port: number): Promise<number> {
        const client = await connectSsh(sim, name);
        const server = createServer({ noDelay: true }, (socket) => {
            socket.on("error", () => undefined);
            client.forwardOut("127.0.0.1", 0, "127.0.0.1", port, (error, channel) => {
                if (error) return void socket.destroy();
                channel.on("error", () => undefined);
                channel.on("close", () => socket.destroy());
                socket.on("close", () => channel.destroy());
                socket.pipe(channel).pipe(socket);
            });
        });
        await once(autoClose(server).listen(0, "127.0.0.1"), "listening");
        return (server.address() as AddressInfo).port;
    }

    it("serve the member list and the leader's ID to etcd3", async () => {
        const etcd = await etcdClientFor("c2");
        const { members } = await etcd.cluster.memberList({ linearizable: true });
        assert.deepEqual(members.map(({ name }) => name).sort(), ["c1", "c2", "c3"]);
        assert.deepEqual(members[0]?.clientURLs, ["https://127.0.0.1:2379"]);
        const status = await etcd.maintenance.status();
        assert.equal(BigInt(status.leader), sim.cluster.etcd.leaderId);
        assert.equal(BigInt(status.header.member_id), memberId(sim, "c2"));
    });

    it("transfer leadership only if the leader receives the request", async () => {
        const target = memberId(sim, "c3");
        const request = { targetID: target.toString() };
        await assert.rejects((await etcdClientFor("c2")).maintenance.moveLeader(request), /not leader/);
        await (await etcdClientFor("c1")).maintenance.moveLeader(request);
        assert.equal(sim.cluster.etcd.leaderId, target);
    });

    it("remove a member, and report 'member not found' for a second removal", async () => {
        const etcd = await etcdClientFor("c1");
        const ID = memberId(sim, "c3").toString();
        await etcd.cluster.memberRemove({ ID });
        assert.equal(sim.members().length, 2);
        await assert.rejects(etcd.cluster.memberRemove({ ID }), /member not found/);
    });

    it("refuse a client without a certificate", async () => {
        const anonymous = await etcdClientFor("c1", {
            credentials: { rootCertificate: Buffer.from(sim.cluster.pki.etcdCa) },
            defaultCallOptions: () => ({ deadline: Date.now() + 1000 }),
        });
        await assert.rejects(anonymous.maintenance.status(), /UNAVAILABLE|DEADLINE_EXCEEDED/);
    });

    it("serve and patch Nodes for client-node", async () => {
        const { core } = await kubeClientFor("c2");
        assert.deepEqual(namesOf(await core.listNode()), ["c1", "c2", "c3"]);
        const operations = [{ op: "add", path: "/spec/unschedulable", value: true }];
        assert.equal((await core.patchNode({ name: "c3", body: operations })).spec?.unschedulable, true);
        assert.equal((await core.readNode({ name: "c3" })).metadata?.name, "c3");
        await assert.rejects(core.readNode({ name: "missing" }), { code: 404 });
    });

    it("paginate a consistent list, and reject an unknown continue token", async () => {
        const { core } = await kubeClientFor("c1");
        const firstPage = await core.listNode({ limit: 2 });
        await core.deleteNode({ name: "c3" });
        const lastPage = await core.listNode({ limit: 2, _continue: firstPage.metadata?._continue ?? "" });
        assert.deepEqual([...namesOf(firstPage), ...namesOf(lastPage)], ["c1", "c2", "c3"]);
        assert.equal(lastPage.metadata?._continue, undefined);
        await assert.rejects(core.listNode({ limit: 2, _continue: "unknown" }), { code: 410 });
    });

    it("serve Leases with optimistic locking to client-node", async () => {
        const { leases } = await kubeClientFor("c1");
        const [namespace, name] = ["kube-system", "lock"];
        const lease = { metadata: { name }, spec: { holderIdentity: "test", leaseDurationSeconds: 60 } };
        const create = () => leases.createNamespacedLease({ namespace, body: asModel(lease) });
        const firstVersion = await create();
        await assert.rejects(create(), { code: 409 });
        const replace = () => leases.replaceNamespacedLease({ namespace, name, body: asModel(firstVersion) });
        await replace();
        await assert.rejects(replace(), { code: 409 });
        const wrongUid = asModel({ preconditions: { uid: "another" } });
        // eslint-disable-next-line @typescript-eslint/no-unsafe-never -- a plain object stands for the model
        await assert.rejects(leases.deleteNamespacedLease({ namespace, name, body: wrongUid }), { code: 409 });
    });

    it("serve EtcdMembers and their CRD to client-node", async () => {
        const { customObjects, crds } = await kubeClientFor("c1");
        const list = (await customObjects.listClusterCustomObject(ETCD_MEMBERS)) as {
            items: { status: { memberID: string } }[];
        };
        const ids = sim.members().map(({ id }) => id.toString(16));
        assert.deepEqual(list.items.map(({ status }) => status.memberID).sort(), ids.sort());
        const crd = await crds.readCustomResourceDefinition({ name: "etcdmembers.etcd.k0sproject.io" });
        assert.equal(crd.spec.names.kind, "EtcdMember");
        const unknownGroup = { ...ETCD_MEMBERS, group: "mke.mirantis.com" };
        await assert.rejects(customObjects.listClusterCustomObject(unknownGroup), { code: 404 });
    });

    it("evict a pod unless a disruption budget blocks the eviction", async () => {
        const { core } = await kubeClientFor("c1");
        sim.addPod("c3", { name: "evictable" });
        sim.addPod("c3", { name: "protected", blocked: true });
        const evict = (name: string): Promise<unknown> => {
            const body = { metadata: { name, namespace: "default" } };
            return core.createNamespacedPodEviction({ name, namespace: "default", body: asModel(body) });
        };
        await evict("evictable");
        await assert.rejects(evict("protected"), { code: 429 });
        await sim.waitUntil("the evicted pod is deleted", () => sim.cluster.store.list(RESOURCES.pods).length === 1);
        const remaining = await core.listPodForAllNamespaces({ fieldSelector: "spec.nodeName=c3" });
        assert.deepEqual(namesOf(remaining), ["protected"]);
    });
});
