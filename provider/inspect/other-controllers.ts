import { RefusedError } from "../basics/errors";
import { formatCount } from "../basics/text";
import { readCluster } from "../cluster/cluster-view";
import { DESTROY_CLUSTER_ADVICE } from "../model/refusals";
import { recordedControllers } from "../decide/identity/recorded-nodes";
import { parseClusterQueryInputs } from "../inputs/query-inputs";
import { memberIdToHex } from "../model/cluster";
import { findKeyInComponent } from "../model/program/intent";
import { withClusterConnection } from "./cluster-connection";

/** An `MkeControlPlane` component whose input `hosts` is empty, so that Pulumi would delete all of its controllers. */
export interface EmptyControlPlane {
    readonly name: string;
    /** The common prefix of its nodes' `owner` values, which identify their resources in the cluster's records. */
    readonly ownerPrefix: string;
    readonly cluster: object;
    readonly minControllers?: number | undefined;
}

/** Throws if deleting all of the component's controllers would leave fewer than `minControllers`. Changes nothing. */
export async function requireOtherControllers({
    name,
    ownerPrefix,
    cluster,
    minControllers = 1,
}: EmptyControlPlane): Promise<void> {
    const facts = await withClusterConnection(
        parseClusterQueryInputs({ cluster }),
        { name, shouldRetryConnect: true },
        (connection, deadline) => readCluster(connection, {}, deadline),
    );
    const componentControllers = recordedControllers(facts, []).filter(
        (node) => findKeyInComponent(ownerPrefix, node) !== undefined,
    );
    const remainingCount = facts.members.filter(
        ({ id }) => !componentControllers.some(({ memberId }) => memberId === memberIdToHex(id)),
    ).length;
    if (componentControllers.length === 0 || remainingCount >= minControllers) return;
    const consequence =
        remainingCount === 0
            ? "would destroy the cluster"
            : `would leave ${formatCount(remainingCount, "controller")}, fewer than cluster.minControllers (${minControllers})`;
    throw new RefusedError({
        stage: "validating the Pulumi program",
        what: `\`hosts\` of ${JSON.stringify(name)} is empty, and removing ${componentControllers.map(({ host }) => host).join(", ")} ${consequence}`,
        advice: [
            "No controller was removed.",
            "Put the hosts back, or add other controllers first.",
            DESTROY_CLUSTER_ADVICE,
        ],
        concern: "still-declared",
    });
}
