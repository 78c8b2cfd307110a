/**
 * Another tool's first controller has no join token, so k0s would create a second cluster with the same CA if it lost its
 * etcd data. A controller is "sealed" if it has `--token-file`: k0s then fails instead (safety.md 2, observed.md 8).
 */
import { formatMessage } from "../../basics/message";
import { documentPath } from "../../basics/docs-path";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { lastFlagValue } from "../../model/machine/flags";
import { isOlder } from "../../model/versions/k0s-version";
import { ownershipMarkerOf } from "../identity/identity";

/** Earlier releases of k0s ignore `K0S_TOKEN`. */
const VERSION_WITH_TOKEN_VARIABLE = "v1.35.1+k0s.0";

export function hasSeveralVoters({ members }: Pick<ClusterFacts, "members">): boolean {
    return members.filter(({ learner }) => !learner).length > 1;
}

/**
 * k0s never starts with two sources of a token, and only a running k0s shows all of its variables. The rollback of an
 * unfinished change would take the seal for an administrator's edit.
 */
export function shouldSeal(host: HostFacts, cluster: Pick<ClusterFacts, "members">): boolean {
    const { operation, hasRestorePoint } = ownershipMarkerOf(host) ?? {};
    const isSettled = host.status.state === "responding" && operation === undefined && hasRestorePoint !== true;
    return lacksTokenFile(host) && host.otherTokenSource === undefined && isSettled && hasSeveralVoters(cluster);
}

/** `obstacle` is the reason why an attempt to seal the controller has failed. */
export function unsealedWarning(host: HostFacts, obstacle?: string): string | undefined {
    const { otherTokenSource, status } = host;
    const ignoresVariable = status.state === "responding" && isOlder(status.version, VERSION_WITH_TOKEN_VARIABLE);
    const hasUselessVariable = otherTokenSource === "variable" && ignoresVariable;
    if (!lacksTokenFile(host) || (otherTokenSource !== undefined && !hasUselessVariable)) return undefined;
    const [lack, remedy] = host.isTokenFlagUnloaded
        ? [
              "systemd has not loaded its service's --token-file",
              "To load it by hand, run `systemctl daemon-reload` on the host.",
          ]
        : [
              "its service has no --token-file",
              `To add it by hand, see ${documentPath("clusters.md")}#seal-the-first-controller`,
          ];
    return formatMessage({
        what: `${lack}, so k0s would create a second cluster if it lost its etcd data`,
        evidence: obstacle,
        advice: [
            hasUselessVariable ? "First remove K0S_TOKEN, which this k0s ignores, from the service." : undefined,
            obstacle === undefined ? "Once etcd has another voter, the node's next update adds the flag." : undefined,
            remedy,
        ],
    });
}

function lacksTokenFile({ units: { controller }, isTokenFlagUnloaded }: HostFacts): boolean {
    if (isTokenFlagUnloaded) return true;
    return controller !== undefined && lastFlagValue(controller.args, "--token-file") === undefined;
}
