import { redactUserValues } from "../../adapters/k0s/redact-values";
import type { Deadline } from "../../basics/deadline";
import { type BinarySource, helperBinary } from "../files/stage-binary";
import type { HostOperation } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { hostRefusal } from "../refusal";
import { joinVersionOf } from "./preflight";

const STAGE = "checking the flags";

/** A k0s binary, and the host that has it. */
export type InstalledBinary = Omit<BinarySource, "version" | "arch">;

/** Validates `installFlags` with the given k0s binary. Changes nothing on its host. */
export const checkFlags = onlyIf(
    ({ inputs }: HostOperation, _: InstalledBinary) => inputs.installFlags.length > 0,
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, binary: InstalledBinary, deadline: Deadline) => {
        const { kind, inputs } = operation;
        const path = await binary.pathOf(deadline);
        const error = await binary.host.assets.findFlagError(path, kind, inputs.installFlags, deadline);
        if (error === undefined) return;
        throw hostRefusal(operation, {
            stage: STAGE,
            host: inputs.host,
            what: `k0s rejects \`installFlags\`: ${redactUserValues(error, inputs)}`,
            advice: `\`k0s install ${kind} --help\` lists the flags.`,
            concern: "k0s-settings",
        });
    }),
);

/**
 * Finds a k0s binary of the version that the joining node will run, on that node's host or on the helper (the existing
 * controller through which the cluster is accessed).
 */
export function findJoinBinary(operation: HostOperation): InstalledBinary | undefined {
    const { target, hostFacts, prefetchedBinaryPath } = operation;
    const version = joinVersionOf(operation);
    const onTarget = (path: string): InstalledBinary => ({ host: target, pathOf: () => path });
    if (hostFacts.binary?.version === version) return onTarget(hostFacts.binary.path);
    const onHelper = helperBinary(operation);
    if (onHelper.version === version) return onHelper;
    return prefetchedBinaryPath === undefined ? undefined : onTarget(prefetchedBinaryPath);
}
