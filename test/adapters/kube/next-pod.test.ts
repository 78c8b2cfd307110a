import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { buildNextPod } from "../../../provider/adapters/kube/next-pod";

const OWNER = { apiVersion: "apps/v1", kind: "StatefulSet", namespace: "default", name: "db" };
const CONFIG = { name: "config", configMap: { name: "db" } };
const spec = {
    template: { spec: { volumes: [{ name: "data", emptyDir: {} }, CONFIG] } },
    volumeClaimTemplates: [{ metadata: { name: "data" } }],
};

describe("the next pod of a StatefulSet", () => {
    it("has a volume for each claim template, in place of one with that name", () => {
        assert.deepEqual(buildNextPod(OWNER, { spec })?.["spec"], {
            volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data-db-0" } }, CONFIG],
        });
    });

    it("is unknown during a rolling update, but known under OnDelete", () => {
        const status = { currentRevision: "db-1", updateRevision: "db-2" };
        assert.equal(buildNextPod(OWNER, { spec, status }), undefined);
        assert.ok(buildNextPod(OWNER, { spec: { ...spec, updateStrategy: { type: "OnDelete" } }, status }));
    });
});
