import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { directoriesOf, resourceOf } from "../../../provider/adapters/etcd/storage-paths";

describe("the etcd paths of Kubernetes resources", () => {
    const examples = {
        secrets: "secrets/shop/db",
        nodes: "minions/w1",
        services: "services/specs/shop/web",
        endpoints: "services/endpoints/shop/web",
        "deployments.apps": "deployments/shop/web",
        "ingresses.networking.k8s.io": "ingress/shop/web",
        "charts.helm.k0sproject.io": "helm.k0sproject.io/charts/kube-system/db",
    };
    for (const [resource, path] of Object.entries(examples)) {
        it(`finds ${resource} at ${path}`, () => {
            assert.equal(resourceOf(path), resource);
            assert.ok(directoriesOf(resource).some((directory) => path.startsWith(directory)));
        });
    }
});
