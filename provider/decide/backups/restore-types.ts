/**
 * The input (`RestoreSituation`) and the result (`RestorePlan`) of planning the CLI's `restore` command.
 *
 * The command restores a backup on one host, the "target", which becomes the cluster's only controller. The user lists
 * the cluster's hosts in a "hosts file" (docs/cli.md#hosts-files). Each host is first "probed": inspected over SSH.
 */
import type { EncryptionKeys } from "../../model/settings/encryption";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { BackupFacts, RestoredSettings, SecretSample } from "../../model/recovery/restore";

/**
 * `quorum`: etcd served a linearizable request. `no-quorum`: etcd reported no leader, or its port is closed. Otherwise,
 * `unknown` explains why the state could not be determined.
 */
export type EtcdState = "quorum" | "no-quorum" | { readonly unknown: string };

/** The target or another host from the hosts file. The host may be unreachable. */
export interface SurveyedNode {
    readonly inputs: NodeInputs;
    /** The host's addresses from the hosts file, the Pulumi state and the host itself. The `host` input comes first. */
    readonly addresses: readonly string[];
    /** The result of the probe. Undefined if the probe failed, in which case `probeFailure` gives the reason. */
    readonly host: HostFacts | undefined;
    readonly probeFailure?: string;
    readonly etcd: EtcdState;
    /** The revision of the host's etcd data, if its etcd has responded. */
    readonly revision?: bigint | undefined;
    /**
     * The controller addresses that were found on this host: in the member list of its etcd, and in its records of the
     * targets of earlier restores.
     */
    readonly knownControllers: readonly string[];
}

/** A node whose probe succeeded. */
export interface ReachableNode extends SurveyedNode {
    readonly host: HostFacts;
}

export interface RestoreSituation {
    readonly backup: BackupFacts;
    readonly target: ReachableNode;
    readonly others: readonly SurveyedNode[];
    /** The addresses that the user has declared gone for good. */
    readonly goneAddresses: readonly string[];
    /**
     * The addresses of controllers that cannot be probed by SSH, but whose etcd peer port or API port accepts
     * connections from the target.
     */
    readonly listeningAddresses: readonly string[];
    /** The option `--k0s-version`, which is required if the backup does not record its version. */
    readonly k0sVersion: string | undefined;
    /** The option `--allow-mke`. Without it, a backup of a Mirantis Kubernetes Engine (MKE) cluster is refused. */
    readonly allowMke?: boolean | undefined;
    /** The k0s command-line flags of the backed-up controller. */
    readonly flags: readonly string[];
    /** This run has made its first change. */
    readonly hasChangedHosts: boolean;
    readonly settings: RestoredSettings;
    readonly keys: EncryptionKeySources | undefined;
    /**
     * Files that k0s.yaml requires but neither the backup nor the inputs provide. `exists` is true if the file is
     * already on the target.
     */
    readonly requiredFiles: readonly { readonly path: string; readonly exists: boolean }[];
}

/**
 * The two possible sources of the API server's EncryptionConfiguration file: the backup, and the target's inputs. The
 * restored controller uses the backup's file if there is one.
 */
export interface EncryptionKeySources {
    readonly path: string;
    readonly backup: EncryptionKeys | undefined;
    readonly inputs: EncryptionKeys | undefined;
    /** The inputs specify a different file at this path, but the backup's file takes precedence. */
    readonly isOverridden: boolean;
}

export interface WorkerPlan {
    /** Workers that are pointed at the restored controller. */
    readonly workers: readonly ReachableNode[];
    /** The subset of `workers` that is downgraded to the backup's k0s version. */
    readonly downgradedWorkers: readonly ReachableNode[];
    /** Workers to reset, because their minor version does not suit the restored cluster. `pulumi up` rejoins them. */
    readonly resetWorkers: readonly ReachableNode[];
    /** Listed workers without k0s, whose Nodes are deleted. */
    readonly blankWorkers: readonly ReachableNode[];
}

export interface RestorePlan extends WorkerPlan {
    readonly kind: "restore";
    readonly target: ReachableNode;
    /**
     * How far an earlier, interrupted run of this restore got on the target.
     * - `none`: the target has no etcd database from this restore.
     * - `unpacked`: the backup's etcd database is on the target.
     * - `serving`: the target has also been set up as the restored cluster's controller.
     */
    readonly progress: "none" | "unpacked" | "serving";
    readonly version: string;
    readonly nodeName: string;
    readonly peerAddress: string;
    /**
     * The surviving controllers, which may include the target. They are stopped and reset ("fenced"), so that the old
     * cluster cannot run beside the restored cluster.
     */
    readonly controllersToFence: readonly ReachableNode[];
    readonly settings: RestoredSettings;
    /** Sample Secrets, one per available encryption key. Reading them verifies that the restored data decrypts. */
    readonly secrets: readonly SecretSample[];
    /** For each controller or worker that is gone for good, its addresses. */
    readonly lostHosts: readonly (readonly string[])[];
    readonly warnings: readonly string[];
}
