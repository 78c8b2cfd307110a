/** The stages of a restore that change the hosts of controllers. */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { chunksOf } from "../../adapters/backup/bytes";
import type { Entry } from "../../adapters/backup/tar";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { restoredFlags } from "../../adapters/k0s/restored-flags";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { counted } from "../../basics/text";
import { etcdArchitectureFlags } from "../../decide/host/etcd-architecture";
import { formerAddresses } from "../../decide/plans/plan-restore";
import { normalAddress, shareAddress } from "../../model/addresses";
import { PRESERVE_DIRECTORY, TEMPORARY_PREFIX } from "../../model/own-entries";
import { CLAIMS_DIRECTORY, RESTORED_OWNER } from "../../model/restore";
import { directoriesAbove, isOurs } from "../files/copy-files";
import { refuseUnknownOwners } from "../files/owners";
import type { Machine } from "../operation";
import { markHost, recordCreatedItems } from "../record-operation";
import { installWith, writeBlankToken, writeJoinGuard } from "../service/install-service";
import { milestone, nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import type { Restoration } from "./restoration";

const CHECKING = "checking the backup's files";
/** Created in the data directory, whose free space the plan has checked. */
const UPLOAD_DIRECTORY = `${TEMPORARY_PREFIX}restoring`;

/**
 * Writes a claim to the host: an empty file named after the restored controller's address, by which a concurrent or
 * later restore detects this one.
 */
export const claimHost = stage(
    "announcing the restore",
    COMMAND_SECONDS,
    async ({ target }: Machine, { archive, plan }: Restoration, deadline: Deadline) => {
        const directory = `${CLAIMS_DIRECTORY}/${archive.facts.clusterId}`;
        await target.writeFile(`${directory}/${normalAddress(plan.peerAddress)}`, "", 0o600, deadline);
    },
);

/**
 * Deletes the claims of earlier restores whose controllers are now gone or fenced (k0s service removed and etcd data
 * moved aside), so that a later restore does not take them into account.
 */
export async function dropOldClaims(
    { target }: Machine,
    { archive, plan }: Restoration,
    deadline: Deadline,
): Promise<void> {
    const claims = await target.material.list(`${CLAIMS_DIRECTORY}/${archive.facts.clusterId}`, deadline);
    const former = formerAddresses(plan).flat();
    const expired = claims.filter((path) => shareAddress([path.slice(path.lastIndexOf("/") + 1)], former));
    if (expired.length > 0) await target.removeFiles(expired, deadline);
}

export const keepEtcdData = milestone(
    "moving the etcd data aside",
    ({ timeouts }) => timeouts.backup,
    async ({ target, inputs }: Machine, deadline: Deadline) => {
        const kept = await target.fence(inputs.dataDir, PRESERVE_DIRECTORY, deadline);
        return kept === undefined ? nothingToDo("the host has no etcd data") : `kept in ${kept}`;
    },
);

export const recordRestore = stage(
    "recording the operation",
    COMMAND_SECONDS,
    (restoration: Restoration, deadline: Deadline) => markHost(restoration, undefined, deadline),
);

/** Marks the restore as complete, which allows a Pulumi resource to take over the host. */
export const releaseHost = stage(
    "recording the restored cluster",
    COMMAND_SECONDS,
    (restoration: Restoration, deadline: Deadline) =>
        markHost({ ...restoration, inputs: { ...restoration.inputs, owner: RESTORED_OWNER } }, undefined, deadline),
);

export const unpackBackup = milestone(
    "restoring the backup",
    ({ timeouts }) => timeouts.backup,
    async ({ target, inputs, archive, plan, peerAddress }: Restoration, deadline: Deadline) => {
        const config = (await target.readFile(CONFIG_PATH, deadline))?.toString() ?? "";
        const file = {
            path: `${inputs.dataDir}/${UPLOAD_DIRECTORY}/backup.tar.gz`,
            mode: 0o600,
            user: "0",
            group: "0",
            isNew: false,
        };
        await target.putFile(
            file,
            archive.repack(config, { peerAddress, externalHost: plan.settings.externalHost }),
            {},
            deadline,
        );
        await target.restore(
            { k0sPath: inputs.k0s.installPath, dataDir: inputs.dataDir, archive: file.path },
            deadline,
        );
    },
);

/** The program's own `files` take precedence over the backup's. */
function archivedFiles({ archive, inputs }: Restoration): Entry[] {
    const bundles = archive.bundles.map((entry) => ({ ...entry, path: `${inputs.dataDir}/${entry.path}` }));
    return [...archive.files, ...bundles].filter(({ path }) => !(path in inputs.files));
}

/**
 * Returns the backup's files that are absent from the host or differ there. Throws if restoring them would overwrite a
 * file that pulumi-mke did not create.
 */
async function missingFiles(restoration: Restoration, deadline: Deadline): Promise<Entry[]> {
    const { target } = restoration;
    const files = archivedFiles(restoration).filter(({ content }) => content !== undefined);
    const found =
        files.length === 0
            ? []
            : await target.material.describe(
                  files.map(({ path }) => path),
                  deadline,
              );
    const missing: Entry[] = [];
    for (const [index, file] of files.entries()) {
        const sum = found[index]?.sha256;
        if (sum === undefined || sum !== (await sha256Of(file))) missing.push(file);
    }
    const occupied = missing.filter(
        (file) => found[files.indexOf(file)]?.kind !== "absent" && !isOurs(restoration, file.path),
    );
    if (occupied.length === 0) return missing;
    throw new RefusedError({
        stage: CHECKING,
        host: target.address,
        what: `the backup would overwrite files that pulumi-mke did not create: ${occupied.map(({ path }) => path).join(", ")}`,
        advice: "Move them away, then run the command again.",
    });
}

/** Yields between chunks, so that hashing a bundle of several GB does not block SSH keepalives. */
async function sha256Of({ content = Buffer.alloc(0) }: Entry): Promise<string> {
    const hash = createHash("sha256");
    for (const chunk of chunksOf(content)) await setImmediate(hash.update(chunk));
    return hash.digest("hex");
}

export const checkArchivedFiles = stage(
    CHECKING,
    ({ timeouts }) => timeouts.files,
    async (restoration: Restoration, deadline: Deadline) => {
        const missing = await missingFiles(restoration, deadline);
        // Skip the owner check if a `beforeAdd` hook may still create the users. Numeric owners never need an account.
        if (restoration.inputs.hooks.beforeAdd.length > 0) return;
        const named = missing.filter(({ user, group }) => ![user, group].some((name) => /^\d+$/.test(name)));
        await refuseUnknownOwners(restoration, named, CHECKING, deadline);
    },
);

/** Uploads the files as root, because their real owners may not exist until `k0s install` has created them. */
export const putArchivedFiles = milestone(
    "copying the backup's files",
    ({ timeouts }) => timeouts.files,
    async (restoration: Restoration, deadline: Deadline) => {
        const { target } = restoration;
        const files = await missingFiles(restoration, deadline);
        if (files.length === 0) return nothingToDo("up to date");
        const paths = files.map(({ path }) => path);
        const above = await target.material.describe([...new Set(paths.flatMap(directoriesAbove))], deadline);
        const directories = above.filter(({ kind }) => kind === "absent").map(({ path }) => path);
        await recordCreatedItems(restoration, { files: paths, directories }, deadline);
        await target.material.makeDirectories(
            directories.map((path) => ({ path, mode: 0o755 })),
            deadline,
        );
        for (const { path, mode, content = Buffer.alloc(0) } of files) {
            const file = { path, mode, user: "0", group: "0", isNew: false };
            await target.putFile(file, Readable.from(chunksOf(content)), { size: content.length }, deadline);
        }
        return counted(files.length, "file");
    },
);

export const ownArchivedFiles = stage(
    "setting file ownership",
    COMMAND_SECONDS,
    async (restoration: Restoration, deadline: Deadline) => {
        const { target, progress } = restoration;
        const { files = [], directories = [] } = progress.marked?.put ?? {};
        const ours = archivedFiles(restoration).filter(({ path }) => [...files, ...directories].includes(path));
        if (ours.length > 0) await target.material.own(ours, deadline);
    },
);

/**
 * Installs the service with a placeholder join token, so that k0s fails instead of creating a cluster if its etcd data
 * is missing. `withKubelet` is false until the Nodes and API addresses of the old controllers are gone, because a
 * starting kubelet could take over an old Node, and its node-local load balancer would never learn another address.
 */
export const installRestored = stage(
    "installing k0s",
    COMMAND_SECONDS,
    async (restoration: Restoration, withKubelet: boolean, deadline: Deadline) => {
        const { inputs, peerAddress, archive, hostFacts, target } = restoration;
        const flags = restoredFlags(inputs, peerAddress, archive.flags).filter(
            (flag) => withKubelet || flag !== "--enable-worker",
        );
        const isInstalled = (await target.serviceState("controller", deadline)) !== undefined;
        await writeBlankToken(restoration, deadline);
        await writeJoinGuard(restoration, deadline);
        const more = [
            ...etcdArchitectureFlags(inputs.role, hostFacts.arch, flags),
            ...(isInstalled ? ["--force"] : []),
        ];
        await installWith(restoration, [...flags, ...more], deadline);
    },
);
