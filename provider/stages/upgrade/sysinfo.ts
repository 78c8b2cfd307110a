/** Asks the new k0s binary whether it would start on a host. Its pre-flight checks change from release to release. */
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { VersionChange } from "../../decide/upgrade/plan-upgrade";
import { isFlagEnabled } from "../../model/machine/flags";
import { desiredSha256 } from "../../model/options/files";
import { isContainerdDropIn } from "../../model/versions/upgrade";
import { isManagedFile } from "../files/copy-files";
import { findHostDropInProblems } from "../files/drop-ins";
import { type HostContext, type Operation, runsWorkloads } from "../operation";
import { nothingToDo, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { stagedBinaryPath } from "./binary";

const STAGE = "running the new k0s's pre-flight checks";
const IGNORE_FLAG = "--ignore-pre-flight-checks";

type SysinfoTarget = HostContext & Pick<Operation, "previousFiles">;

/** Call once the binary is staged. An interrupted run may already have moved it into place. */
export const checkSysinfo = stage(
    STAGE,
    CHECK_SECONDS,
    async (
        machine: SysinfoTarget,
        { binary, to }: VersionChange,
        previousFlags: readonly string[],
        deadline: Deadline,
    ) => {
        if (ignoresPreflight(machine, previousFlags)) return nothingToDo("k0s ignores them on this node");
        const staged = stagedBinaryPath(binary);
        const isStaged = await machine.target.exists(staged, deadline);
        return requireAcceptedHost(machine, { path: isStaged ? staged : binary, version: to }, deadline);
    },
);

/** Whether the service has the flag after the update. `previousFlags` is the previous value of `installFlags`. */
export function ignoresPreflight({ hostFacts, kind, inputs }: HostContext, previousFlags: readonly string[]): boolean {
    const kept = isFlagEnabled(previousFlags, IGNORE_FLAG) ? [] : (hostFacts.units[kind]?.args ?? []);
    return isFlagEnabled([...kept, ...inputs.installFlags], IGNORE_FLAG);
}

export async function requireAcceptedHost(
    machine: SysinfoTarget,
    { path: k0s, version }: { readonly path: string; readonly version: string },
    deadline: Deadline,
): Promise<void> {
    const { target, kind, inputs } = machine;
    const node = { isController: kind === "controller", isWorker: runsWorkloads(machine), dataDir: inputs.dataDir };
    const evidence: string[] = [];
    for (const { what, path } of await target.assets.findRejectedChecks(k0s, node, deadline)) {
        if (path !== undefined && (await isReplacedBeforeRestart(machine, path, deadline))) continue;
        const [dropIn] = await findHostDropInProblems(target, path ? [path] : [], { version, flags: [] }, deadline);
        evidence.push(dropIn?.what ?? what);
    }
    if (evidence.length === 0) return;
    throw new RefusedError({
        stage: STAGE,
        host: target.address,
        what: `k0s ${version} would not start on this host`,
        evidence,
        advice: [
            "k0s was not restarted. Correct the host, and run `pulumi up` again.",
            "If the node works without meeting a requirement, add `--ignore-pre-flight-checks` to its `installFlags`.",
        ],
        concern: "upgrade-refused",
    });
}

/** Before the restart, an upgrade writes the changed entries of `files`, and deletes the dropped containerd drop-ins. */
async function isReplacedBeforeRestart(machine: SysinfoTarget, path: string, deadline: Deadline): Promise<boolean> {
    const file = machine.inputs.files[path];
    const isManaged = isManagedFile(machine, path);
    if (file === undefined) return isManaged && isContainerdDropIn(path);
    const desired = desiredSha256(file);
    // An adoption stores `files` without writing them.
    if (!isManaged && desired === desiredSha256(machine.previousFiles?.[path])) return false;
    return desired !== (await machine.target.sha256(path, deadline));
}
