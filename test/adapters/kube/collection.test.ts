import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import { afterEach, before, it } from "mocha";
import { Collection } from "../../../provider/adapters/kube/collection";
import { parseNode } from "../../../provider/adapters/kube/parse";
import { KubeRequester } from "../../../provider/adapters/kube/requester";
import { KubeTransport } from "../../../provider/adapters/kube/transport";
import type { NodeObject } from "../../../provider/model/cluster";
import { loopbackHost } from "../../world/support/loopback-host";
import { describeReal } from "./real-server";

const NODES = "/api/v1/nodes";
const NODE_COUNT = 110;

describeReal("a large collection", (real) => {
    const cleanups: (() => void)[] = [];
    const createNode = (name: string): Promise<unknown> =>
        real.server().request("POST", NODES, { apiVersion: "v1", kind: "Node", metadata: { name } });
    const listedNodes = (): Promise<readonly NodeObject[]> => real.open().nodes();
    let changes = 0;
    /** The second write leaves the cluster's resourceVersion above that of every Node, so only a bookmark reaches it. */
    const changeNode = async (): Promise<void> => {
        const annotations = { change: `${(changes += 1)} ü` };
        await real.open().annotateNode("n1", annotations);
        await real.open().annotateCluster(annotations);
    };

    /** Reads the Nodes once. `takeRequests` returns the lists and watches since its last call. */
    async function openNodes({ port = real.server().port, timeout = 10_000, rewrite = (path: string) => path } = {}) {
        const { credentials } = real.server();
        const transport = new KubeTransport(loopbackHost({}), { host: "127.0.0.1", port }, credentials, timeout);
        cleanups.push(() => transport.close());
        const requests: string[] = [];
        const requester = new KubeRequester({
            address: transport.address,
            url: transport.url,
            send: (request) => {
                if (request.path.includes("watch=")) requests.push("watch");
                else if (!/fieldSelector|continue/.test(request.path)) requests.push("list");
                return transport.send({ ...request, path: rewrite(request.path) });
            },
        });
        const nodes = new Collection(requester, NODES, parseNode);
        await nodes.read();
        requests.length = 0;
        return { nodes, takeRequests: () => requests.splice(0) };
    }

    before(async () => {
        for (let index = 0; index < NODE_COUNT; index += 1) await createNode(`n${index}`);
    });
    afterEach(() => cleanups.splice(0).forEach((cleanup) => cleanup()));

    it("includes every change from before the read, in the order of a list, without listing again", async () => {
        const { nodes, takeRequests } = await openNodes();
        const uidOf = async (name: string) => (await real.open().node(name))?.uid ?? "";
        await createNode("a-first");
        await real.open().deleteNode("n2", await uidOf("n2"));
        await real.open().deleteNode("n3", await uidOf("n3"));
        await createNode("n3");
        for (let round = 0; round < 5; round += 1) {
            await changeNode();
            assert.deepEqual(await nodes.read(), await listedNodes());
            assert.deepEqual(takeRequests(), ["watch"]);
        }
    });

    it("does not give a caller the result of a watch that started before the caller's change", async () => {
        const { nodes } = await openNodes();
        await changeNode();
        const earlier = nodes.read();
        await changeNode();
        assert.deepEqual(await nodes.read(), await listedNodes());
        await earlier;
    });

    it("lists after 410 Gone, as when the API server has restarted, and then watches again", async () => {
        let isExpired = false;
        const rewrite = (path: string) => (isExpired ? path.replace(/resourceVersion=\d+/, "resourceVersion=1") : path);
        const { nodes, takeRequests } = await openNodes({ rewrite });
        await changeNode();
        await real.server().restart();
        for (let round = 0; round < 4; round += 1) {
            await changeNode();
            assert.deepEqual(await nodes.read(), await listedNodes());
            assert.deepEqual(takeRequests(), ["watch", "list"]);
            isExpired = true;
        }
        isExpired = false;
        await changeNode();
        assert.deepEqual(await nodes.read(), await listedNodes());
        assert.deepEqual(takeRequests(), ["watch"]);
    });

    it("lists if the watch ends without a bookmark, and stops watching after three such watches", async () => {
        const rewrite = (path: string) => path.replace("timeoutSeconds=3", "timeoutSeconds=1");
        const { nodes, takeRequests } = await openNodes({ rewrite });
        for (const expected of [["watch", "list"], ["watch", "list"], ["watch", "list"], ["list"]]) {
            await changeNode();
            assert.deepEqual(await nodes.read(), await listedNodes());
            assert.deepEqual(takeRequests(), expected);
        }
    });

    it("lists if the watch's connection goes silent", async () => {
        const upstreams: Socket[] = [];
        const proxy = createServer((client) => {
            const upstream = connect(real.server().port, "127.0.0.1").on("error", () => client.destroy());
            client.on("error", () => undefined).on("close", () => upstream.destroy());
            client.pipe(upstream).pipe(client);
            upstreams.push(upstream);
        });
        await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
        cleanups.push(() => proxy.close());
        const rewrite = (path: string) => {
            if (path.includes("watch=")) for (const upstream of upstreams) upstream.unpipe();
            return path;
        };
        const { port } = proxy.address() as { port: number };
        const { nodes, takeRequests } = await openNodes({ port, timeout: 4000, rewrite });
        await changeNode();
        assert.deepEqual(await nodes.read(), await listedNodes());
        assert.deepEqual(takeRequests(), ["watch", "list"]);
    });

    it("lists if the cluster's resourceVersion has gone back, as after a restore", async () => {
        const { resourceVersion } = (await real.open().node("n1")) ?? assert.fail();
        await changeNode();
        const rewrite = (path: string) =>
            path.includes("fieldSelector")
                ? `${path}&resourceVersion=${resourceVersion}&resourceVersionMatch=Exact`
                : path;
        const { nodes, takeRequests } = await openNodes({ rewrite });
        await nodes.read();
        assert.deepEqual(takeRequests(), ["list"]);
    });

    it("lists again if it fits one page", async () => {
        const rewrite = (path: string) => `${path}&labelSelector=absent`;
        const { nodes, takeRequests } = await openNodes({ rewrite });
        await changeNode();
        assert.deepEqual(await nodes.read(), []);
        assert.deepEqual(takeRequests(), ["list"]);
    });

    it("keeps objects of the same name in different namespaces apart", async () => {
        const create = (namespace: string, name: string) =>
            real.server().request("POST", `/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets`, {
                metadata: { name },
                spec: { maxUnavailable: 1, selector: {} },
            });
        for (let index = 0; index < NODE_COUNT; index += 1) await create("default", `b${index}`);
        const kube = real.open();
        await kube.disruptionBudgets();
        await create("kube-system", "b1");
        await changeNode();
        const watched = await kube.disruptionBudgets();
        assert.equal(watched.length, NODE_COUNT + 1);
        assert.deepEqual(watched, await real.open().disruptionBudgets());
    });
});
