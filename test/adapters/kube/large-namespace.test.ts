import assert from "node:assert/strict";
import { before, it } from "mocha";
import { parseSelector } from "../../../provider/model/drains/selector";
import { WorkloadReader } from "../../../provider/stages/workloads/reader";
import { ANOTHER_UID, describeReal } from "./real-server";

const PODS = "/api/v1/namespaces/default/pods";
const OTHER_PODS = 110;
const OTHER_SETS = 15;
const CONTAINERS = [{ name: "c", image: "none" }];
const ROLLOUT = { apiVersion: "argoproj.io/v1alpha1", kind: "Rollout", name: "shop" };

describeReal("a namespace with more than one page of pods", (real) => {
    const ownedBy = (owner: object): object[] => [{ ...owner, uid: ANOTHER_UID, controller: true }];
    const createSet = (name: string, owner: object): Promise<unknown> =>
        real.server().request("POST", "/apis/apps/v1/namespaces/default/replicasets", {
            metadata: { name, ownerReferences: ownedBy(owner) },
            spec: {
                selector: { matchLabels: { set: name } },
                template: { metadata: { labels: { set: name } }, spec: { containers: CONTAINERS } },
            },
        });
    const createPod = (name: string, set: string): Promise<unknown> => {
        const ownerReferences = ownedBy({ apiVersion: "apps/v1", kind: "ReplicaSet", name: set });
        const metadata = { name, labels: { set }, ownerReferences };
        return real.server().request("POST", PODS, { metadata, spec: { containers: CONTAINERS } });
    };

    before(async () => {
        for (let index = 0; index < OTHER_SETS; index += 1) await createSet(`a${index}`, { ...ROLLOUT, name: "other" });
        for (let index = 0; index < OTHER_PODS; index += 1) await createPod(`a${index}`, `a${index % OTHER_SETS}`);
    });

    it("yields all pods of a wide selector, with the changes since the previous read", async () => {
        const { workloads } = real.open();
        const selector = parseSelector("set,set!=none");
        const select = async (): Promise<string[]> =>
            (await workloads.podsInNamespace("default", selector ?? assert.fail())).map(({ name }) => name);
        const all = await select();
        assert.equal(all.length, OTHER_PODS);
        await real.server().request("PATCH", `${PODS}/a0`, { metadata: { labels: { set: "none" } } });
        assert.deepEqual(await select(), all.slice(1));
    });

    it("yields a custom resource's pods through its ReplicaSets, also through one that is newer than their list", async () => {
        const { workloads } = real.open();
        const observe = async (): Promise<string[]> => {
            const workload = { ...ROLLOUT, namespace: "default", ready: 0, isScalable: false };
            const observed = await new WorkloadReader(workloads).observe([workload]);
            return observed.flatMap(({ pods }) => pods.map(({ name }) => name));
        };
        await createSet("shop-1", ROLLOUT);
        await createPod("shop-1-a", "shop-1");
        assert.deepEqual(await observe(), ["shop-1-a"]);
        await createSet("shop-2", ROLLOUT);
        await createPod("shop-2-a", "shop-2");
        assert.deepEqual(await observe(), ["shop-1-a", "shop-2-a"]);
    });
});
