import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { toNodeIgnorePath } from "../../sdk/plugin/ignore-changes";

describe("a path in the cluster's ignoreChanges", () => {
    for (const [path, controller, worker] of [
        ["triggers", "triggers", "triggers"],
        ["k0s.version", "k0s.version", "k0s.version"],
        ['controlPlane.labels["a.b/c"]', 'labels["a.b/c"]', undefined],
        ["controlPlane.hosts.a.triggers[0]", "triggers[0]", undefined],
        ["pools.*.triggers", undefined, "triggers"],
        ['pools[*].hosts["10.0.0.1"].labels', undefined, "labels"],
        ...["pools", "*", "", "pools.db.triggers", "control_plane.triggers", "controlPlane.cluster"].map(
            (other) => [other] as const,
        ),
    ] as const) {
        it(`"${path}" ignores ${controller ?? "nothing"} of a controller and ${worker ?? "nothing"} of a worker`, () => {
            assert.equal(toNodeIgnorePath(path, ["controlPlane", "hosts", "a"]), controller);
            assert.equal(toNodeIgnorePath(path, ["pools", "web", "hosts", "10.0.0.1"]), worker);
        });
    }
});
