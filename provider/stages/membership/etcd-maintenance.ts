import { posix } from "node:path";
import { isCreatedByK0s } from "../../adapters/k0s/references";
import type { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { CommandError } from "../../basics/errors";
import { type HostOperation, type Machine, hasMke } from "../operation";
import { splitCommandLine } from "../../adapters/host/unit-command";
import {
    type CopyPlan,
    isOurs,
    inspectBothHosts,
    missingDirectories,
    type PlannedFile,
    putCopies,
    readOnHelper,
} from "../files/copy-files";
import { recordCreatedItems, createdOn } from "../record-operation";
import { nothingToDo, onlyIf, stage, action } from "../stage";
import { commandDeadline } from "../timing";

/** The path of MKE 4's etcd maintenance binary (observed.md 13). */
export const ETCD_MAINTENANCE = "/usr/local/bin/etcd-maintenance";
const STAGE = "installing etcd maintenance";

/**
 * The systemd service's definition on the helper: the existing controller from which a joining controller copies it.
 */
export interface MaintenanceService {
    /** Units and drop-ins. */
    readonly unitFiles: readonly string[];
    readonly texts: readonly string[];
}

/**
 * Installs MKE's etcd maintenance service on a joining controller, if the helper has it. Only MKE clusters have the
 * service, so a preview lists this step only for them.
 */
export const installEtcdMaintenance = action(
    async (operation: HostOperation) => {
        const service = await findMaintenance(operation, commandDeadline());
        if (service !== undefined) await installMaintenance(operation, service);
    },
    (operation) => (hasMke(operation) ? [STAGE] : []),
);

async function findMaintenance(
    { cluster: { helper } }: HostOperation,
    deadline: Deadline,
): Promise<MaintenanceService | undefined> {
    if (!(await helper.exists(ETCD_MAINTENANCE, deadline))) return undefined;
    const unitFiles = await helper.material.unitsOf(ETCD_MAINTENANCE, deadline);
    if (!unitFiles.some(isUnit)) return undefined;
    const texts = await Promise.all(
        unitFiles.map(async (path) => (await helper.readFile(path, deadline))?.toString("utf8") ?? ""),
    );
    return { unitFiles, texts };
}

/**
 * Copies the binary, its unit and the files that the unit refers to from the helper controller, and starts the service
 * (MKE 4 "Add nodes", "Etcd maintenance service installation"). An existing installation is kept, and also started.
 */
const installMaintenance = stage(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    async (operation: HostOperation, service: MaintenanceService, deadline: Deadline) => {
        const { target, cluster, hostFacts } = operation;
        if (hostFacts.init !== "systemd") return nothingToDo("skipped: the host has no systemd");
        const { plan, binaryExists } = await planFiles(operation, service, deadline);
        const units = service.unitFiles.filter(isUnit).map((path) => posix.basename(path));
        const planned = plan.files.map(({ path }) => posix.basename(path));
        await recordCreatedItems(
            operation,
            { files: binaryExists ? [] : [ETCD_MAINTENANCE], units: units.filter((unit) => planned.includes(unit)) },
            deadline,
        );
        if (!binaryExists || isOurs(operation, ETCD_MAINTENANCE)) await copyBinary(operation, deadline);
        await putCopies(operation, plan, deadline);
        await target.material.own([...plan.directories, ...plan.files], deadline);
        for (const unit of units) await target.material.unit("up", unit, deadline);
        return `${units.join(", ")} from ${cluster.helper.address}`;
    },
);

/** Selects the unit files and referenced files that the target lacks, or that an earlier run wrote. */
async function planFiles(
    operation: HostOperation,
    { unitFiles, texts }: MaintenanceService,
    deadline: Deadline,
): Promise<{ readonly plan: CopyPlan; readonly binaryExists: boolean }> {
    const { dataDir } = operation.cluster.helperFacts;
    const named = texts.flatMap(filesInUnit).filter((path) => !isCreatedByK0s(path, dataDir));
    const paths = [...new Set([...named, ...unitFiles])].filter((path) => path !== ETCD_MAINTENANCE);
    const seen = await inspectBothHosts(operation, [...paths, ETCD_MAINTENANCE], deadline);
    const files: PlannedFile[] = [];
    for (const path of paths) {
        const sides = seen.get(path);
        if (sides?.helper.kind !== "file") continue;
        if (sides.target.kind !== "absent" && !isOurs(operation, path)) continue;
        files.push({ ...sides.helper, content: await readOnHelper(operation, STAGE, path, deadline) });
    }
    const needed = files.map(({ path }) => path);
    const plan = { files, directories: missingDirectories(operation, needed, seen), orphans: [] };
    return { plan, binaryExists: seen.get(ETCD_MAINTENANCE)?.target.kind !== "absent" };
}

/**
 * Stops and removes the units that pulumi-mke installed. The files they use are deleted later, with all other managed
 * files.
 */
export const removeEtcdMaintenance = onlyIf(
    hasInstalledUnits,
    stage(
        "removing etcd maintenance",
        ({ timeouts }) => timeouts.stop,
        async (operation: Machine, deadline: Deadline) => {
            const { target } = operation;
            const put = createdOn(operation);
            for (const unit of put?.units ?? []) {
                await target.material.unit("down", unit, deadline);
                const files = (put?.files ?? []).filter((path) => isOfUnit(path, unit));
                const left = await target.material.remove(
                    files,
                    files.map((path) => posix.dirname(path)).filter(isDropInDirectory),
                    deadline,
                );
                if (left.length > 0) {
                    throw new CommandError({
                        stage: "removing etcd maintenance",
                        host: target.address,
                        what: `cannot remove ${left.join(", ")}`,
                    });
                }
                await target.material.unit("forget", unit, deadline);
            }
            return (put?.units ?? []).join(", ");
        },
    ),
);

function hasInstalledUnits(machine: Machine): boolean {
    return (createdOn(machine)?.units ?? []).length > 0;
}

/** The files that a unit refers to: its `EnvironmentFile=` values, and absolute paths in its commands' arguments. */
function filesInUnit(text: string): string[] {
    return text.split("\n").flatMap((line) => {
        const [, key, value = ""] = /^\s*(EnvironmentFile|Exec[A-Za-z]*|LoadCredential)=(.*)$/.exec(line) ?? [];
        if (key === undefined) return [];
        if (key === "EnvironmentFile") return absolute(value.replace(/^-/, ""));
        return splitCommandLine(value)
            .slice(1)
            .flatMap((argument) => absolute(argument.replace(/^[^/]*[=:]/, "")));
    });
}

function absolute(path: string): string[] {
    const trimmed = path.trim();
    return trimmed.startsWith("/") ? [posix.normalize(trimmed)] : [];
}

async function copyBinary({ cluster: { helper }, target }: HostOperation, deadline: Deadline): Promise<void> {
    const [sha256, file] = await Promise.all([
        helper.sha256(ETCD_MAINTENANCE, deadline),
        helper.openFile(ETCD_MAINTENANCE, deadline),
    ]);
    const expected = { size: file.size, ...defined({ sha256 }) };
    await target.putExecutable(ETCD_MAINTENANCE, file.content, expected, deadline);
}

function isUnit(path: string): boolean {
    return path.endsWith(".service");
}

function isOfUnit(path: string, unit: string): boolean {
    return path.endsWith(`/${unit}`) || path.includes(`/${unit}.d/`);
}

function isDropInDirectory(path: string): boolean {
    return path.endsWith(".service.d");
}
