/** Builders for a node's checked inputs and stored outputs. */
import assert from "node:assert/strict";
import type { NodeInputs, NodeKind } from "../../../provider/model/inputs";
import { check } from "../../../provider/inputs/check";
import type { RawObject } from "../../../provider/model/raw-object";
import { encodeOutputs, type ObservedOutputs, buildNodeOutputs } from "../../../provider/state/outputs";

/** The inputs that every node requires. */
export const MINIMAL_INPUTS: RawObject = {
    host: "10.0.0.12",
    cluster: { controllers: [{ host: "10.0.0.11" }] },
    owner: "organization/mke/test/n",
};

/** Merges `overrides` into the minimal inputs, asserts that they are valid, and returns the checked inputs. */
export function checkedInputs(overrides: RawObject = {}, kind: NodeKind = "controller"): RawObject {
    const { inputs, failures } = check(kind, { ...MINIMAL_INPUTS, ...overrides });
    assert.deepEqual(failures, []);
    return inputs;
}

/** Merges `overrides` into the minimal inputs, and returns the validation failures by property path. */
export function checkFailures(overrides: RawObject, kind: NodeKind = "controller"): Record<string, string> {
    const { failures } = check(kind, { ...MINIMAL_INPUTS, ...overrides });
    return Object.fromEntries(failures.map(({ property, reason }) => [property, reason]));
}

export const OBSERVED_OUTPUTS: ObservedOutputs = {
    nodeName: "c2",
    status: "ready",
    state: "controller c2 is a voting member and Ready",
    drift: [],
    token: "4f1c",
    installedBinary: true,
    clusterId: "b57a9a0e-7e62-4b0b-a6b4-6a0a8f4b3c12",
    caFingerprint: `sha256:${"ab".repeat(32)}`,
    memberId: "f702bdb443b98d8",
    peerAddress: "10.0.0.12",
    k0sVersion: "v1.36.3+k0s.2",
    machineId: "c0ffee",
    hostKey: `SHA256:${"k".repeat(43)}`,
};

/** Returns the outputs that Pulumi stores for a node that was created with these inputs. */
export function storedOutputs(inputs: RawObject = checkedInputs(), observed: Partial<ObservedOutputs> = {}): RawObject {
    return encodeOutputs(buildNodeOutputs(inputs as unknown as NodeInputs, { ...OBSERVED_OUTPUTS, ...observed }));
}
