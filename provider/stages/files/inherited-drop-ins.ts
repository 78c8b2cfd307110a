import { classify } from "../../basics/concerns";
import { parseRegistrySettings } from "../../adapters/k0s/containerd-config";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import { unmanagedDropInsOf } from "../../decide/host/drop-ins";
import { type HostOperation, runsWorkloads } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { isManagedFile } from "./copy-files";
import { findDropInProblems, findHostDropInProblems, listDropInsExcept, readText } from "./drop-ins";
import { listReplacedPaths } from "./managed-files";
import { hasHook } from "../hooks";

const STAGE = "checking inherited drop-ins";

interface Join {
    readonly version: string;
    /** The joining controller is newer than an existing one. */
    readonly isUpgrade: boolean;
}

/**
 * Refuses a join with a containerd drop-in that k0s rejects: a controller would exit after joining etcd. Checks the
 * drop-ins on the host, and the registry drop-ins that a join copies from the helper controller.
 */
export const checkInheritedDropIns = onlyIf(
    (operation: HostOperation, join: Join) =>
        runsWorkloads(operation) && listOnHost(operation, join).length + listOnHelper(operation).length > 0,
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, join: Join, deadline: Deadline) => {
        const { target, cluster, inputs } = operation;
        const k0s = { version: join.version, flags: inputs.installFlags };
        const about = classify(join.isUpgrade ? "upgrade-refused" : { topic: "configuration-files" });
        const refusalError = (what: string, fix: string): RefusedError => {
            const advice = [nothingChangedNote(operation.wasAlreadyChanged), fix];
            return new RefusedError({ stage: STAGE, host: target.address, what, advice, ...about });
        };
        const onHost = await findHostDropInProblems(target, listOnHost(operation, join), k0s, deadline);
        const copies = await readCopiedDropIns(operation, listOnHelper(operation), deadline);
        const isOverwritten = (path: string): boolean => copies.has(path) && isManagedFile(operation, path);
        const own = onHost.find(({ path, isCertain }) => isCertain && !isOverwritten(path));
        if (own !== undefined) throw refusalError(own.what, "Convert or remove the file on the host.");
        const readCopy = (path: string): Promise<string> => Promise.resolve(copies.get(path) ?? "");
        const copied = (await findDropInProblems([...copies.keys()], readCopy, k0s)).find(({ isCertain }) => isCertain);
        if (copied !== undefined) {
            throw refusalError(
                `the join would copy a drop-in from ${cluster.helperController.address}: ${copied.what}`,
                "Add the converted file to `files` under the same path.",
            );
        }
    }),
);

/** The drop-ins that an earlier attempt left on the host, and that the join copies from the helper controller again. */
export async function listOverwrittenDropIns(operation: HostOperation, deadline: Deadline): Promise<string[]> {
    const earlierCopies = listOnHelper(operation).filter((path) => isManagedFile(operation, path));
    return [...(await readCopiedDropIns(operation, earlierCopies, deadline)).keys()];
}

/** Reads drop-ins from the helper controller, by path. A join copies only those that configure registries. */
export async function readCopiedDropIns(
    { cluster }: Pick<HostOperation, "cluster">,
    paths: readonly string[],
    deadline: Deadline,
): Promise<Map<string, string>> {
    const entries = paths.map(async (path): Promise<[string, string][]> => {
        const content = await readText(cluster.helperController, path, deadline);
        return (await parseRegistrySettings(path, content)).hasRegistries ? [[path, content]] : [];
    });
    return new Map((await Promise.all(entries)).flat());
}

/**
 * Omits the drop-ins that `files` replaces or has dropped. `hooks.beforeAdd` may correct the others, which are then
 * checked after the hook. An upgrade does not rely on that.
 */
function listOnHost(operation: HostOperation, { isUpgrade }: Join): string[] {
    const { hostFacts, inputs } = operation;
    if (hasHook({ inputs }, "beforeAdd") && !isUpgrade) return [];
    return listDropInsExcept(hostFacts, listReplacedPaths(operation));
}

/** Omits the drop-ins that the host or its `files` input supplies instead. A join overwrites its own earlier copies. */
function listOnHelper(operation: HostOperation): string[] {
    const { cluster, hostFacts, inputs } = operation;
    const { dropIns = [] } = cluster.helperControllerFacts;
    // Both lists date from the probe, so a managed file that the join has deleted since does not count as the host's.
    const ownPaths = unmanagedDropInsOf(hostFacts);
    return dropIns.filter((path) => !(path in inputs.files) && !ownPaths.includes(path));
}
