import type { Drift, StartFaultKind } from "../drift";

/** `binary-mode`: the file is the binary that k0s runs, but is no longer executable. */
export interface StartFault {
    readonly kind: StartFaultKind;
    readonly path: string;
}

/** What the probe found among the things that the next start of the k0s service reads. */
export interface NextStartFacts {
    readonly faults: readonly StartFault[];
    /** The process ID of k0s, if it responds. */
    readonly pid?: number;
    /** The version of the service's binary, or "" if it does not run. Absent if k0s is running that very file. */
    readonly version?: string;
    /** argv of the running k0s, without secret values. Absent if the service is unchanged since k0s started. */
    readonly runningArgs?: readonly string[];
    /** `runningArgs` lacks a secret value. */
    readonly hasHiddenArgs?: true;
    /** k0s.yaml was written after k0s started. */
    readonly isConfigNewer?: true;
}

/** A reason why the node would not come back from a reboot as it is. */
export interface StartProblem {
    readonly kind: StartFault["kind"] | "disabled" | "other-version" | "other-flags" | "join-state";
    /** Never contains a value of a flag or of k0s.yaml. */
    readonly drift: Drift;
    readonly path?: string;
}

export interface StartRepair {
    readonly problems: readonly StartProblem[];
    /** Those of `problems` that an update repairs. No such repair starts or stops k0s. */
    readonly repairs: readonly StartProblem[];
    /** The versions that a stopped k0s may start with, the one that it last ran first. If empty, any version may start. */
    readonly knownVersions: readonly string[];
}

/** What a refresh has found in the files that the configuration refers to. */
export interface FileFindings {
    readonly warning: string;
    /** Each file with which the next start is certain to fail, and the drift that reports it. */
    readonly failures: readonly { readonly path: string; readonly drift: Drift }[];
}

/** The version of the service's binary, unless it is `accepted`. An upgrade replaces the binary, and finishes or undoes that itself. */
export function findOtherVersion(
    facts: NextStartFacts | undefined,
    operationKind: string | undefined,
    accepted: readonly string[],
): string | undefined {
    // A kubelet reports `v1.36.3+k0s`, which stands for each of its builds.
    const isAccepted = accepted.some((one) => `${facts?.version ?? ""}.`.startsWith(`${one}.`));
    return operationKind === "upgrade" || isAccepted ? undefined : facts?.version;
}
