/** Whether a worker that follows its controllers can be upgraded now, later, or not at all. */
import { olderControllerBlockers } from "../../decide/rollout/rollout-blockers";
import type { Facts } from "../../decide/tasks/facts";
import { departingNodes } from "../../decide/tasks/update";
import { installedVersion } from "../../decide/upgrade/plan-upgrade";
import type { HostFile } from "../../model/inputs";
import { isImageBundle } from "../../model/machine/image-bundles";
import { objectOrEmpty } from "../../model/raw-object";
import { isOlder } from "../../model/versions/k0s-version";
import { findMissingSupply, type Supplies } from "../../stages/upgrade/follower-supplies";
import type { Session } from "../reconcile/session";
import { hostContextOf } from "../reconcile/target";

export interface FollowerHold {
    readonly kind: "held";
    readonly what: string;
    /** Another run would not help. */
    readonly staysBehind: boolean;
}

export async function findFollowerHold(session: Session, facts: Facts): Promise<FollowerHold | undefined> {
    const { host, cluster, requested } = facts;
    const target = requested.targetVersion;
    if (host === undefined || target === undefined || !isOlder(installedVersion(host) ?? target, target)) return;
    const { k0sVersion } = cluster.helperController;
    const [blocker] = olderControllerBlockers({ cluster, target, departing: departingNodes(facts) });
    if (blocker !== undefined || isOlder(k0sVersion, target))
        return { kind: "held", what: blocker?.what ?? `a controller still runs ${k0sVersion}`, staysBehind: false };
    const what =
        k0sVersion === target
            ? await findReasonToStay(session, facts)
            : `the controllers run ${k0sVersion} by now; set the worker's own \`k0s.version\``;
    return what === undefined ? undefined : { kind: "held", what, staysBehind: true };
}

export async function findReasonToStay(session: Session, { host, requested }: Facts): Promise<string | undefined> {
    return host && findMissingSupply(hostContextOf(session.target, requested, host), suppliesOf(session));
}

export function suppliesOf({ run, cluster }: Session): Supplies {
    const { arch, clusterId } = cluster.helperControllerFacts;
    const bundles = run.versions.listInCluster("controller", clusterId).flatMap(({ inputs, outs }) =>
        Object.entries(objectOrEmpty(inputs["files"]))
            .filter(([path]) => isImageBundle(path, outs))
            .map(([, file]) => file as HostFile),
    );
    return { cluster, arch, bundles };
}
