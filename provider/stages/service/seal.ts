/** Gives a running controller's service `--token-file`. k0s reads the flag at its next start, so nothing is restarted. */
import { TOKEN_PATH } from "../../adapters/k0s/paths";
import {
    findUneditableReason,
    type InitSystem,
    parseServiceArgs,
    replaceServiceArgs,
    unitPath,
} from "../../adapters/k0s/unit-file";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { reasonOf, RefusedError } from "../../basics/errors";
import { hasSeveralVoters, shouldSeal, unsealedWarning } from "../../decide/host/seal";
import type { HostContext, HostOperation } from "../operation";
import { reprobe } from "../reprobe";
import { action, stage, warnIfDefined } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { writeOrDeleteFile } from "./file-content";
import { writeBlankToken } from "./install-service";
import { readUnit } from "./read-unit";

export const TOKEN_FLAG = `--token-file=${TOKEN_PATH}`;
const SEAL_STAGE = "sealing an adopted controller";

/** Seals another tool's first controller, or warns. */
export const sealAdoptedController = action(
    async (operation: HostOperation): Promise<void> => {
        const warn = (obstacle?: string): void =>
            warnIfDefined(operation, unsealedWarning(operation.hostFacts, obstacle));
        if (isDue(operation)) await bestEffort(sealService(operation), (error) => warn(reasonOf(error)));
        else warn();
    },
    (operation) => (isDue(operation) ? [SEAL_STAGE] : []),
);

/** Precedes an update, whose rollback would take a later seal for an administrator's edit. Returns it with current facts. */
export async function sealBeforeUpdate(operation: HostOperation): Promise<HostOperation> {
    if (hasSeveralVoters(operation.clusterFacts)) await sealAdoptedController(operation);
    return isDue(operation) ? { ...operation, hostFacts: await reprobe(operation) } : operation;
}

function isDue({ hostFacts, clusterFacts }: HostOperation): boolean {
    return shouldSeal(hostFacts, clusterFacts);
}

const sealService = stage(SEAL_STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    const { target, hostFacts } = operation;
    await operation.heldLock.assertHeld();
    if (hostFacts.isTokenFlagUnloaded) return target.service("reread", "controller", deadline);
    const { init, unit, path } = await readService(operation, deadline);
    const reason = findUneditableReason(unit, init, "controller", hostFacts.units.controller?.args ?? []);
    if (reason !== undefined)
        throw new RefusedError({ stage: SEAL_STAGE, host: target.address, what: `${path} ${reason}` });
    // A real token may be an administrator's. An empty file could count as no token at all.
    if (hostFacts.tokenFile !== "token") await writeBlankToken(operation, deadline);
    await addTokenFlag(operation, { init, unit, path }, deadline);
});

interface ServiceFile {
    readonly init: InitSystem;
    readonly path: string;
    /** Empty if the file is missing. */
    readonly unit: string;
}

export async function readService(host: HostContext, deadline: Deadline): Promise<ServiceFile> {
    const init = host.hostFacts.init === "openrc" ? "openrc" : "systemd";
    return { init, path: unitPath(init, "controller"), unit: (await readUnit(host, init, deadline)) ?? "" };
}

/** The file's command must be one that `parseServiceArgs` can read. */
export async function addTokenFlag(
    host: HostContext,
    { init, path, unit }: ServiceFile,
    deadline: Deadline,
): Promise<void> {
    const args = parseServiceArgs(unit, init) ?? [];
    if (!args.includes(TOKEN_FLAG))
        await writeOrDeleteFile(
            host,
            { path, content: replaceServiceArgs(unit, init, [...args, TOKEN_FLAG]) },
            deadline,
        );
    await host.target.service("reread", "controller", deadline);
}
