import type * as pulumi from "@pulumi/pulumi";
import type { MkeNode } from "../node";
import { sdk } from "../program-sdk";

/** Combines the `drift` outputs of these nodes into one list, with entries of the form `<Node name>: <difference>`. */
export function combineNodeDrift(nodes: Readonly<Record<string, MkeNode>>): pulumi.Output<readonly string[]> {
    const perNode = Object.values(nodes).map(({ nodeName, drift }) =>
        sdk.all([nodeName, drift]).apply(prefixWithNodeName),
    );
    return sdk.all(perNode).apply((drifts) => drifts.flat());
}

/** `drift` may be undefined in a unit test that uses Pulumi's mocks. */
function prefixWithNodeName([nodeName, drift = []]: [string, (readonly string[])?]): string[] {
    return drift.map((difference) => `${nodeName}: ${difference}`);
}
