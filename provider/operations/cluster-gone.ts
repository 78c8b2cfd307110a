import { ConnectionError } from "../basics/errors";
import { shellWord } from "../basics/shell";
import { kindOf } from "../model/inputs";
import { urnOf } from "../model/owner";
import type { NodeOutputs } from "../state/outputs";

const TYPE_PREFIX = "pulumi-nodejs:dynamic/mke:";

/** Adds the way out for a delete that reached no controller. It stays refused, because a network outage looks the same. */
export function withStateDeleteAdvice(error: ConnectionError, outs: NodeOutputs): ConnectionError {
    const advice = [
        ...(error.details.advice === undefined ? [] : [error.details.advice]),
        "A network outage looks the same as a cluster that no longer exists. If all of its machines are gone for good, delete this " +
            `node from the state with \`pulumi state delete --yes ${shellWord(urnOf(outs.owner, kindOf(outs.role)))}\`, or all nodes of the cluster with:`,
        `  ${forgetCluster(outs.clusterId ?? "")}`,
    ];
    return new ConnectionError({ ...error.details, advice: advice.join("\n"), retryable: error.retryable });
}

/** Dependents come later in the state, so it is walked backwards. Uses Node.js, which every user of this package has. */
function forgetCluster(clusterId: string): string {
    const script =
        "for (const r of JSON.parse(fs.readFileSync(0)).deployment.resources.reverse()) " +
        `if (r.type.startsWith("${TYPE_PREFIX}") && r.outputs.clusterId === ${JSON.stringify(clusterId)}) console.log(r.urn)`;
    return `pulumi stack export | node -e ${shellWord(script)} | while read -r urn; do pulumi state delete --yes "$urn"; done`;
}
