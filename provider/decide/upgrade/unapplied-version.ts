/** A `k0s.version` that is not the node's target version applies only to new nodes. */
import type { ClusterFacts } from "../../model/cluster";
import type { Drift } from "../../model/drift";
import type { HostFacts } from "../../model/host";
import { compareVersions, isOlder, isSameKubernetesVersion } from "../../model/versions/k0s-version";
import { type VersionInputs, versionWithoutUpgrade } from "../../model/versions/upgrade";
import { controllerVersions } from "./controller-versions";

/** Reports a version that is newer than every node's. Once one node has it, a rollout by other means has begun. */
export function unappliedVersionDrift(inputs: VersionInputs, host: HostFacts, cluster: ClusterFacts): Drift[] {
    const declared = versionWithoutUpgrade(inputs);
    if (declared === undefined || host.status.state !== "responding") return [];
    const newest = [host.status.version, ...controllerVersions(cluster)].sort(compareVersions).at(-1) ?? declared;
    // A kubelet does not report k0s's build, so it tells nothing about a version that differs only in that.
    const hasDeclaredKubelet = cluster.nodes.some(
        ({ kubeletVersion = newest }) =>
            !isSameKubernetesVersion(kubeletVersion, newest) &&
            (isSameKubernetesVersion(kubeletVersion, declared) || isOlder(declared, kubeletVersion)),
    );
    if (!isOlder(newest, declared) || hasDeclaredKubelet) return [];
    const upgrade = cluster.mke ? "use mkectl" : 'set `upgrade: "in-place"`';
    const advice = `To upgrade, ${upgrade}; otherwise set \`k0s.version\` to ${newest}`;
    return [{ kind: "version-unapplied", subject: declared, advice }];
}
