/** The reasons why a host cannot be the helper controller. */
import { RUNTIME_CONFIG } from "../adapters/kube/local-api-server";

type Finding =
    /** The controller serves a different cluster than the requested one. */
    | "other-cluster"
    /** The controller has the cluster ID that the program or the state expects, but another CA. */
    | "other-ca"
    /** The host has no controller service, for example because it has yet to join. */
    | "not-installed"
    /** The host was skipped because the operation changes it. */
    | "is-target"
    /** The host's join stopped before etcd had any data, so it is not yet part of any cluster. */
    | "never-joined"
    /** The host has cluster data, but k0s does not respond. */
    | "k0s-unresponsive";

/** The host cannot be the helper. The message gives the reason. */
export class UnusableHelper extends Error {
    constructor(
        message: string,
        readonly finding?: Finding,
    ) {
        super(message);
    }
}

export function isUnusable(
    error: unknown,
    ...findings: readonly Finding[]
): error is UnusableHelper & { finding: Finding } {
    return error instanceof UnusableHelper && findings.some((finding) => finding === error.finding);
}

/** The candidate gives no evidence that a cluster exists. This tells a missing cluster from an unreachable one. */
export function showsNoCluster(error: unknown): boolean {
    return isUnusable(error, "not-installed", "is-target");
}

/** The controller's etcd responds, but has no leader. */
export class NoLeader extends UnusableHelper {
    /** `peerUrls`: one for each voter that this member knows. */
    constructor(readonly peerUrls: readonly string[]) {
        super("its etcd has no leader");
    }
}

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
