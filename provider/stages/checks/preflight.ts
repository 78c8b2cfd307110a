import { formatMessage, formatProblems } from "../../basics/message";
import type { Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { type ClockReading, findSkewedController, preflightFor, preflightProblems } from "../../decide/host/preflight";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { InstallContext, HostContext } from "../operation";
import { stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { reprobeScope } from "../reprobe";
import { hostRefusal } from "../refusal";

/**
 * The input of the preflight checks. `cluster.kube` is optional, so that a host can be checked before its cluster
 * exists.
 */
export interface PreflightTarget extends InstallContext {
    readonly cluster: InstallContext["cluster"] & {
        /** Describes the "helper", the controller through which the cluster is accessed. */
        readonly helperControllerFacts: { readonly k0sVersion: string };
        readonly kube?: Kube;
    };
    /**
     * Used for the clock skew check if `cluster.kube` is absent. Holds the times just before and after `hostFacts` was
     * collected, according to the clock of the host that will become the first controller.
     */
    readonly clockReading?: ClockReading;
}

const CORRECT_HOST_ADVICE =
    "Correct the host, or its image or user data: `hooks.beforeAdd` is too late, because it runs after this check. " +
    "The thresholds are set in `preflight`.";

/**
 * Checks that a host meets the requirements for installing k0s (MKE 4 "Add nodes", "Pre-flight checks"). Changes
 * nothing.
 */
export const preflight = stage("pre-flight", CHECK_SECONDS, async (operation: PreflightTarget, deadline: Deadline) => {
    const { inputs, hostFacts, cluster } = operation;
    const { host, clockReading = operation.clockReading } =
        cluster.kube === undefined ? { host: hostFacts } : await measureHostClock(operation, cluster.kube, deadline);
    if (host.hasCloudInitFailed === true || host.isCloudInitDegraded === true)
        operation.log.warn(
            formatMessage({
                what: "cloud-init has reported errors, so the host may be only partly configured",
                advice: "Run `cloud-init status --long` on it.",
            }),
        );
    const problems = preflightProblems(
        host,
        preflightFor(inputs, cluster.helperControllerFacts.k0sVersion),
        inputs.role,
        clockReading,
    );
    if (problems.length > 0) {
        const controller = clockReading && findSkewedController(host, inputs.preflight, clockReading);
        const isHostAtFault = controller === undefined || problems.length > 1;
        throw hostRefusal(operation, {
            stage: "pre-flight",
            concern: "requirements",
            host: host.address,
            what: formatProblems(problems),
            advice: [
                controller && `Synchronise the clock of ${controller}, e.g. with chrony, then run again.`,
                isHostAtFault ? CORRECT_HOST_ADVICE : undefined,
            ],
        });
    }
});

/**
 * Reads the host's clock between two readings of the API server's clock, to measure skew. The existing
 * `hostFacts.clock` is unsuitable: if the operation waited for the host to boot, that value was read minutes apart from
 * the API server's clock.
 */
export async function measureHostClock(
    { hostFacts, inputs, target, clusterFacts }: HostContext & { readonly clusterFacts?: ClusterFacts },
    kube: Kube,
    deadline: Deadline,
): Promise<{ readonly host: HostFacts; readonly clockReading?: ClockReading }> {
    if (inputs.preflight.maxClockSkew === false) return { host: hostFacts };
    const beforeProbe = kube.now();
    const { clock } = await reprobeScope({ target, inputs }, "machine", deadline);
    return {
        host: { ...hostFacts, clock },
        clockReading: { beforeProbe, afterProbe: kube.now(), cluster: clusterFacts },
    };
}

/** The k0s version that a join installs. */
export function joinVersionOf({ inputs, cluster }: PreflightTarget): string {
    return inputs.k0s.version ?? cluster.helperControllerFacts.k0sVersion;
}
