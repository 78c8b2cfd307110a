/** The reasons why a host cannot be the helper controller. */
import { RUNTIME_CONFIG } from "../adapters/kube/local-api-server";

/** The host cannot be the helper. The message gives the reason. */
export class UnusableHelper extends Error {}

/** The controller serves a different cluster than the requested one. */
export class CandidateInOtherCluster extends UnusableHelper {}

/** The controller has the cluster ID that the program or the state expects, but another CA. */
export class CandidateWithOtherCa extends CandidateInOtherCluster {}

/**
 * The candidate gives no evidence that a cluster exists. Either it belongs to no cluster, or it was skipped because it
 * is the host that the operation changes. Callers use this to tell a missing cluster from an unreachable cluster.
 */
export class NoEvidenceOfCluster extends UnusableHelper {}

/** The host's join stopped before etcd had any data, so it is not yet part of any cluster. */
export class NeverJoined extends UnusableHelper {}

/** The host has cluster data, but k0s does not respond. */
export class K0sUnresponsive extends UnusableHelper {}

/** The controller's etcd responds, but has no leader. */
export class NoLeader extends UnusableHelper {
    /** `peerUrls`: one for each voter that this member knows. */
    constructor(readonly peerUrls: readonly string[]) {
        super("its etcd has no leader");
    }
}

/** The host has no controller service, for example because it has yet to join. */
export class NotInstalled extends NoEvidenceOfCluster {}

/** A configuration file of the controller cannot be parsed. k0s may be running. */
export class InvalidYaml extends UnusableHelper {
    constructor(readonly path: string) {
        super(`its ${path} is not YAML`);
    }

    get advice(): string {
        const source = this.path === RUNTIME_CONFIG ? "" : ` ${RUNTIME_CONFIG} has the running configuration.`;
        return `Correct ${this.path} on the controller, then run again. Do not restart k0s before that.${source}`;
    }
}
