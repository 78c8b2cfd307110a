import { posix } from "node:path";
import type { Host } from "../../adapters/host";
import { isCreatedByK0s } from "../../adapters/k0s/file-references";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { CommandError } from "../../basics/errors";
import { type HostOperation, type HostContext, hasMke } from "../operation";
import { splitCommandLine } from "../../adapters/host/unit-command";
import { type CopyPlan, isManagedFile, inspectBothHosts, writeCopiedFiles, planCopiesOf } from "../files/copy-files";
import { refuseUnknownOwners } from "../files/owners";
import { recordCreatedItems, getCreatedItems } from "../record-operation";
import { isDropInDirectory } from "../service/environment";
import { nothingToDo, stage, action } from "../stage";
import { commandDeadline } from "../timing";
import { readText } from "../files/drop-ins";

/** The path of MKE 4's etcd maintenance binary (observed.md 13). */
export const ETCD_MAINTENANCE_PATH = "/usr/local/bin/etcd-maintenance";
const STAGE = "installing etcd maintenance";
const REMOVE_STAGE = "removing etcd maintenance";

/**
 * The systemd service's definition on the helper: the existing controller from which a joining controller copies it.
 */
export interface MaintenanceService {
    /** Units and drop-ins. */
    readonly unitFiles: readonly string[];
    readonly unitContents: readonly string[];
}

/**
 * Installs MKE's etcd maintenance service on a joining controller, if the helper has it. Only MKE clusters have the
 * service, so a preview lists this step only for them.
 */
export const installEtcdMaintenance = action(
    async (operation: HostOperation) => {
        const service = await findServiceOnHelper(operation, commandDeadline());
        if (service !== undefined) await copyAndStartService(operation, service);
    },
    (operation) => (hasMke(operation) ? [STAGE] : []),
);

async function findUnitFiles(host: Host, deadline: Deadline): Promise<readonly string[]> {
    const isInstalled = await host.exists(ETCD_MAINTENANCE_PATH, deadline);
    return isInstalled ? host.assets.findUnitFiles(ETCD_MAINTENANCE_PATH, deadline) : [];
}

async function findServiceOnHelper(
    { cluster: { helperController } }: HostOperation,
    deadline: Deadline,
): Promise<MaintenanceService | undefined> {
    const unitFiles = await findUnitFiles(helperController, deadline);
    if (!unitFiles.some(isUnit)) return undefined;
    const unitContents = await Promise.all(unitFiles.map((path) => readText(helperController, path, deadline)));
    return { unitFiles, unitContents };
}

/**
 * Copies the binary, its unit and the files that the unit refers to from the helper controller, and starts the service
 * (MKE 4 "Add nodes", "Etcd maintenance service installation"). An existing installation is kept, and also started.
 */
const copyAndStartService = stage(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    async (operation: HostOperation, service: MaintenanceService, deadline: Deadline) => {
        const { target, cluster, hostFacts } = operation;
        if (hostFacts.init !== "systemd") return nothingToDo("skipped: the host has no systemd");
        const { plan, binaryExists } = await planFiles(operation, service, deadline);
        const newPaths = [...plan.directories, ...plan.files];
        // The controller has joined by now, so the error must not claim that nothing was changed.
        await refuseUnknownOwners({ ...operation, wasAlreadyChanged: true }, newPaths, STAGE, deadline);
        const units = service.unitFiles.filter(isUnit).map((path) => posix.basename(path));
        const plannedFileNames = plan.files.map(({ path }) => posix.basename(path));
        // Record the binary and the units, so that the node's removal deletes them.
        await recordCreatedItems(
            operation,
            {
                files: binaryExists ? [] : [ETCD_MAINTENANCE_PATH],
                units: units.filter((unit) => plannedFileNames.includes(unit)),
            },
            deadline,
        );
        if (!binaryExists || isManagedFile(operation, ETCD_MAINTENANCE_PATH)) await copyBinary(operation, deadline);
        await writeCopiedFiles(operation, plan, deadline);
        await target.assets.setOwnerAndMode(newPaths, deadline);
        for (const unit of units) await target.assets.controlUnit("up", unit, deadline);
        return `${units.join(", ")} from ${cluster.helperController.address}`;
    },
);

/** Selects the unit files and referenced files that the target lacks, or that an earlier run wrote. */
async function planFiles(
    operation: HostOperation,
    { unitFiles, unitContents }: MaintenanceService,
    deadline: Deadline,
): Promise<{ readonly plan: CopyPlan; readonly binaryExists: boolean }> {
    const { dataDir } = operation.cluster.helperControllerFacts;
    const credentials = await listCredentialFiles(operation, unitContents, deadline);
    const referencedPaths = [...unitContents.flatMap(parseUnitFilePaths), ...credentials].filter(
        (path) => !isCreatedByK0s(path, dataDir),
    );
    const paths = [...new Set([...referencedPaths, ...unitFiles])].filter((path) => path !== ETCD_MAINTENANCE_PATH);
    const factsByPath = await inspectBothHosts(operation, [...paths, ETCD_MAINTENANCE_PATH], deadline);
    const isAbsent = (path: string): boolean => factsByPath.get(path)?.target.kind === "absent";
    const sources = paths.filter((path) => isAbsent(path) || isManagedFile(operation, path));
    const plan = await planCopiesOf(operation, sources, factsByPath, { stage: STAGE, deadline });
    return { plan, binaryExists: !isAbsent(ETCD_MAINTENANCE_PATH) };
}

/**
 * Stops and disables the service, whoever installed it: it would otherwise start at each boot, without an etcd. Only
 * the units that pulumi-mke installed are deleted. The files they use go later, with all other managed files.
 */
export const removeEtcdMaintenance = action(
    async (machine: HostContext) => {
        const found = (await findUnitFiles(machine.target, commandDeadline())).filter(isUnit);
        const units = new Set([...createdUnitsOf(machine), ...found.map((path) => posix.basename(path))]);
        if (units.size > 0) await removeUnits(machine, [...units]);
    },
    (machine: HostContext & Partial<Pick<HostOperation, "clusterFacts">>) =>
        createdUnitsOf(machine).length > 0 || machine.clusterFacts?.mke === true ? [REMOVE_STAGE] : [],
);

const removeUnits = stage(
    REMOVE_STAGE,
    ({ timeouts }) => timeouts.stop,
    async (machine: HostContext, units: readonly string[], deadline: Deadline) => {
        const { assets, address: host } = machine.target;
        for (const unit of units) await assets.controlUnit("down", unit, deadline);
        for (const unit of createdUnitsOf(machine)) {
            const files = (getCreatedItems(machine)?.files ?? []).filter((path) => belongsToUnit(path, unit));
            const directories = files.map((path) => posix.dirname(path)).filter(isDropInDirectory);
            const failedPaths = await assets.remove(files, directories, deadline);
            if (failedPaths.length > 0)
                throw new CommandError({ stage: REMOVE_STAGE, host, what: `cannot remove ${failedPaths.join(", ")}` });
            // Make systemd drop the unit, now that its files are deleted.
            await assets.controlUnit("forget", unit, deadline);
        }
        return units.join(", ");
    },
);

function createdUnitsOf(machine: HostContext): readonly string[] {
    return getCreatedItems(machine)?.units ?? [];
}

/** The helper's files that the units load with `LoadCredential=ID:PATH`. A directory stands for the files in it. */
async function listCredentialFiles(
    { cluster }: HostOperation,
    unitContents: readonly string[],
    deadline: Deadline,
): Promise<string[]> {
    const settings = [...unitContents.join("\n").matchAll(/^\s*LoadCredential=[^:\n]*:(.*)$/gm)];
    const paths = settings.flatMap(([, path = ""]) => keepIfAbsolute(path));
    const { assets } = cluster.helperController;
    const directoryContents = await Promise.all(paths.map((path) => assets.listFiles(path, deadline)));
    return [...paths, ...directoryContents.flat()];
}

/** The files that a unit refers to: its `EnvironmentFile=` values, and absolute paths in its commands' arguments. */
function parseUnitFilePaths(text: string): string[] {
    return text.split("\n").flatMap((line) => {
        const [, key, value = ""] = /^\s*(EnvironmentFile|Exec[A-Za-z]*)=(.*)$/.exec(line) ?? [];
        if (key === undefined) return [];
        if (key === "EnvironmentFile") return keepIfAbsolute(value.replace(/^-/, ""));
        return splitCommandLine(value)
            .slice(1)
            .flatMap((argument) => keepIfAbsolute(argument.replace(/^[^/]*[=:]/, "")));
    });
}

function keepIfAbsolute(path: string): string[] {
    const trimmed = path.trim();
    return trimmed.startsWith("/") ? [posix.normalize(trimmed)] : [];
}

async function copyBinary({ cluster: { helperController }, target }: HostOperation, deadline: Deadline): Promise<void> {
    const [sha256, file] = await Promise.all([
        helperController.sha256(ETCD_MAINTENANCE_PATH, deadline),
        helperController.openFile(ETCD_MAINTENANCE_PATH, deadline),
    ]);
    const expected = { size: file.size, ...omitUndefined({ sha256 }) };
    await target.putExecutable(ETCD_MAINTENANCE_PATH, file.content, expected, deadline);
}

function isUnit(path: string): boolean {
    return path.endsWith(".service");
}

function belongsToUnit(path: string, unit: string): boolean {
    return path.endsWith(`/${unit}`) || path.includes(`/${unit}.d/`);
}
