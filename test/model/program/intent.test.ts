import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type NodeIntent, parseIntent } from "../../../provider/model/program/intent";
import { UNKNOWN } from "../../../provider/model/raw-object";

describe("parseIntent", () => {
    const intent: Required<NodeIntent> = {
        manifest: "[]",
        links: "[null]",
        hasFailed: true,
        phase: "preview",
        deleteBeforeReplace: false,
        machine: { nodeName: "w1" },
        hasSecretCommands: true,
        foreignVersions: ["v1.37.4+k0s.0"],
        unpinnedKubeconfigs: [{ urn: "urn", clusterId: "id", server: "https://c1:6443", isOfUnpinnedProvider: true }],
        pendingDependencies: ["urn:pulumi:vm"],
        hosts: '[{"key":"w1"}]',
        hostCount: 3,
        settings: { onUnreachable: "fail" },
        minControllers: 3,
        joinsFirst: true,
        cascadeLimit: { minimum: 1, keys: ["w1"] },
        ticket: { id: "4f1c", urn: "urn:pulumi:test" },
        dependents: [{ kind: "worker", owner: "organization/mke/test/w1" }],
    };

    it("keeps every field that the SDK sends", () => {
        assert.deepEqual(parseIntent(intent), intent);
    });

    it("keeps Pulumi's placeholder for an unknown value only in string fields", () => {
        const unknown = Object.fromEntries(Object.keys(intent).map((field) => [field, UNKNOWN]));
        assert.deepEqual(parseIntent(unknown), { manifest: UNKNOWN, links: UNKNOWN, hosts: UNKNOWN });
    });

    it("keeps the URN of a ticket whose resource has no ID", () => {
        assert.deepEqual(parseIntent({ ticket: { id: null, urn: "urn" } }), { ticket: { urn: "urn" } });
    });

    it("returns an empty intent for anything but an object", () => {
        for (const value of [undefined, null, UNKNOWN, []]) assert.deepEqual(parseIntent(value), {});
    });
});
