import type { EncryptionKeys } from "../../model/encryption";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { BackupFacts, RestoredSettings, SecretSample } from "../../model/restore";

/**
 * `quorum`: etcd served a linearizable request. `no-quorum`: etcd reported no leader, or its port is closed. Otherwise,
 * `unknown` explains why the state could not be determined.
 */
export type EtcdState = "quorum" | "no-quorum" | { readonly unknown: string };

/** A host that is listed in the hosts file, or the host on which the backup is restored. */
export interface SurveyedNode {
    readonly inputs: NodeInputs;
    /** The host's addresses from the hosts file, the Pulumi state and the host itself. The `host` input comes first. */
    readonly addresses: readonly string[];
    /** undefined if the host cannot be probed. */
    readonly host: HostFacts | undefined;
    readonly probeFailure?: string;
    readonly etcd: EtcdState;
    /**
     * The controller addresses that this host knows: its etcd's member list, and the targets of earlier restores that
     * it has recorded.
     */
    readonly knownControllers: readonly string[];
}

export interface ProbedNode extends SurveyedNode {
    readonly host: HostFacts;
}

export interface RestoreSituation {
    readonly backup: BackupFacts;
    readonly target: ProbedNode;
    readonly others: readonly SurveyedNode[];
    /** The addresses that the user has declared gone for good. */
    readonly goneAddresses: readonly string[];
    /**
     * The addresses of controllers that cannot be probed by SSH, but whose etcd peer port or API port accepts
     * connections from the target.
     */
    readonly listeningAddresses: readonly string[];
    readonly k0sVersion: string | undefined;
    readonly allowMke?: boolean | undefined;
    /** The flags of the backed-up controller. */
    readonly flags: readonly string[];
    readonly settings: RestoredSettings;
    readonly keys: EncryptionKeySources | undefined;
    /** Files that k0s.yaml requires but neither the backup nor the inputs provide. `exists`: the target has it. */
    readonly requiredFiles: readonly { readonly path: string; readonly exists: boolean }[];
}

/** The EncryptionConfiguration of the restored controller: the backup's if it has one, otherwise that of the inputs. */
export interface EncryptionKeySources {
    readonly path: string;
    readonly backup: EncryptionKeys | undefined;
    readonly inputs: EncryptionKeys | undefined;
    /** The inputs specify a different file at this path, but the backup's file takes precedence. */
    readonly isOverridden: boolean;
}

export interface WorkerPlan {
    /** Workers that are pointed at the restored controller. */
    readonly workers: readonly ProbedNode[];
    /** The subset of `workers` that is downgraded to the backup's k0s version. */
    readonly downgradedWorkers: readonly ProbedNode[];
    /** Workers whose minor version cannot serve the restored cluster. `pulumi up` joins them again. */
    readonly resetWorkers: readonly ProbedNode[];
    /** Listed workers without k0s, whose Nodes are deleted. */
    readonly blankWorkers: readonly ProbedNode[];
}

export interface RestorePlan extends WorkerPlan {
    readonly kind: "restore";
    readonly target: ProbedNode;
    /** How far an earlier run of this restore got on the target. */
    readonly progress: "none" | "unpacked" | "serving";
    readonly version: string;
    readonly nodeName: string;
    readonly peerAddress: string;
    /** The surviving controllers to stop and reset, which may include the target. */
    readonly controllersToFence: readonly ProbedNode[];
    readonly settings: RestoredSettings;
    /** The Secrets to read from the restored cluster. */
    readonly secrets: readonly SecretSample[];
    /** For each controller or worker that is gone for good, its addresses. */
    readonly lostHosts: readonly (readonly string[])[];
    readonly warnings: readonly string[];
}
