import type { Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { type ClockLook, preflightFor, preflightProblems } from "../../decide/host/preflight";
import { RefusedError, unchanged } from "../../basics/errors";
import type { HostFacts } from "../../model/host";
import type { Installation, Machine } from "../operation";
import { stage } from "../stage";
import { CHECK_SECONDS } from "../timing";

/** A host that is about to join, as far as that can be checked without its cluster. */
export interface Candidate extends Installation {
    readonly cluster: Installation["cluster"] & {
        readonly helperFacts: { readonly k0sVersion: string };
        readonly kube?: Kube;
    };
    /** Without `cluster.kube`: when the host was probed, by the clock of the future API server. */
    readonly look?: ClockLook;
}

/** Host-level checks of a host that is about to receive a fresh k0s (MKE 4 "Add nodes", "Pre-flight checks"). Changes nothing. */
export const preflight = stage("pre-flight", CHECK_SECONDS, async (operation: Candidate, deadline: Deadline) => {
    const { inputs, hostFacts, cluster } = operation;
    const { host, look = operation.look } =
        cluster.kube === undefined ? { host: hostFacts } : await lookAtClock(operation, cluster.kube, deadline);
    if (host.hasCloudInitFailed === true)
        operation.log.warn(
            "cloud-init has reported errors, so the host may be only partly configured: run `cloud-init status --long` on it",
        );
    const problems = preflightProblems(host, preflightFor(inputs, cluster.helperFacts.k0sVersion), inputs.role, look);
    if (problems.length > 0) {
        throw new RefusedError({
            stage: "pre-flight",
            host: host.address,
            what: problems.join("; "),
            advice: [
                "Use a host that meets the requirements, or change the thresholds in `preflight`.",
                unchanged(operation.begunBefore),
            ],
        });
    }
});

/** Reads the host's clock again, because after a wait for a booting host, the plan's host and cluster facts may be minutes apart. */
export async function lookAtClock(
    { hostFacts, inputs, target }: Machine,
    kube: Kube,
    deadline: Deadline,
): Promise<{ readonly host: HostFacts; readonly look?: ClockLook }> {
    if (inputs.preflight.maxClockSkew === false) return { host: hostFacts };
    const asked = kube.now();
    const { clock } = await target.probe({ dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath }, deadline);
    return { host: { ...hostFacts, clock }, look: { asked, answered: kube.now() } };
}
