import { RefusedError } from "../basics/errors";
import { counted } from "../basics/text";
import { readCluster } from "../cluster/cluster-view";
import { END_DELIBERATELY } from "../model/refusals";
import { recordedControllers } from "../decide/state/recorded-nodes";
import { clusterInputs } from "../inputs/functions";
import { memberIdToHex } from "../model/cluster";
import { keyIn } from "../model/intent";
import { withClusterConnection } from "./way";

/** An `MkeControlPlane` component whose input `hosts` is empty, so that Pulumi would delete all of its controllers. */
export interface EmptyControlPlane {
    readonly name: string;
    /** The common prefix of its nodes' `owner` values, which identify their resources in the cluster's records. */
    readonly prefix: string;
    readonly cluster: object;
    readonly minControllers?: number | undefined;
}

/** Fails if removing the component's former controllers would leave too few. Changes nothing. */
export async function requireOtherControllers({
    name,
    prefix,
    cluster,
    minControllers = 1,
}: EmptyControlPlane): Promise<void> {
    const facts = await withClusterConnection(
        clusterInputs({ cluster }),
        { name, retriesConnect: true },
        (connection, deadline) => readCluster(connection, {}, deadline),
    );
    const own = recordedControllers(facts, []).filter((node) => keyIn(prefix, node) !== undefined);
    const left = facts.members.filter(({ id }) => !own.some(({ memberId }) => memberId === memberIdToHex(id))).length;
    if (own.length === 0 || left >= minControllers) return;
    const result =
        left === 0
            ? "would destroy the cluster"
            : `would leave ${counted(left, "controller")}, fewer than cluster.minControllers (${minControllers})`;
    throw new RefusedError({
        stage: "validating the Pulumi program",
        what: `\`hosts\` of ${JSON.stringify(name)} is empty, and removing ${own.map(({ host }) => host).join(", ")} ${result}`,
        advice: `No controller was removed. Put the hosts back, or add other controllers first. ${END_DELIBERATELY}`,
        topic: "still-declared",
    });
}
