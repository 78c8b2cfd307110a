import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { BackupFacts } from "../../model/restore";

/** A host of the file, or the one to restore on. */
export interface SurveyedNode {
    readonly inputs: NodeInputs;
    /** Every address that the file, the state or the host itself gives it; `host` comes first. */
    readonly addresses: readonly string[];
    /** undefined if the host cannot be probed. */
    readonly host: HostFacts | undefined;
    readonly failure?: string;
    /** Its etcd served a linearizable request. */
    readonly hasQuorum: boolean;
    /** The members in its etcd's own list, and the hosts on which it has seen a restore begin. */
    readonly knows: readonly string[];
}

export interface ProbedNode extends SurveyedNode {
    readonly host: HostFacts;
}

export interface RestoreSituation {
    readonly backup: BackupFacts;
    readonly target: ProbedNode;
    readonly others: readonly SurveyedNode[];
    /** The addresses that the user has declared gone for good. */
    readonly gone: readonly string[];
    /** Those of `lostControllers` at which the target can connect to etcd's peer port or to the API. */
    readonly listening: readonly string[];
    readonly k0sVersion: string | undefined;
    /** The backed-up controller's k0s.yaml and flags. */
    readonly archived: { readonly config: unknown; readonly flags: readonly string[] };
}

export interface RestorePlan {
    readonly kind: "restore";
    readonly target: ProbedNode;
    /** How far an earlier run of this restore got on the target. */
    readonly progress: "none" | "unpacked" | "serving";
    readonly version: string;
    readonly nodeName: string;
    readonly peerAddress: string;
    /** Surviving controllers, which may include the target. */
    readonly fence: readonly ProbedNode[];
    readonly workers: readonly ProbedNode[];
    /** For each controller or worker that is gone for good, its addresses. */
    readonly lost: readonly (readonly string[])[];
    readonly warnings: readonly string[];
}
