import { resolve } from "node:path";
import { formatMessage } from "../provider/basics/message";
import { InputError, isFailure, messageOf, REFUSAL } from "../provider/basics/errors";
import { formatCount, formatList, printable } from "../provider/basics/text";
import { describeIncompleteVersion } from "../provider/model/versions/k0s-version";
import { PRESERVE_DIRECTORY } from "../provider/model/machine/directory-entries";
import { REMOVE_UNREACHABLE_ENV } from "../provider/model/program/intent";
import { storedBundlePath } from "../provider/model/recovery/backups";
import { PASSPHRASE_ENV_VAR } from "../provider/model/recovery/restore";
import { MKE_RESTORE_WARNING } from "../provider/model/refusals";
import { restore as restoreBackup, type RestorePreview } from "../provider/restore";
import type { Command } from "./command";
import { FILE_ARGUMENT, FILE_OPTIONS, loadNodes } from "./load-nodes";
import { EXIT } from "./terminal";

const STRING_OPTION = { type: "string", requiresArg: true } as const;

const OPTIONS = {
    from: {
        ...STRING_OPTION,
        demandOption: true,
        describe: `Local archive; an encrypted one requires ${PASSPHRASE_ENV_VAR}`,
    },
    on: { ...STRING_OPTION, demandOption: true, describe: "Blank machine or surviving controller to restore on" },
    gone: { type: "string", array: true, nargs: 1, describe: "Host that will never start again (repeatable)" },
    confirm: { ...STRING_OPTION, describe: "The backup's cluster ID; without it, only the plan is printed" },
    "k0s-binary": {
        ...STRING_OPTION,
        describe: "Local k0s binary to install, instead of the file's source or the release",
    },
    "k0s-version": { ...STRING_OPTION, describe: "The backup's k0s version, if the archive does not record it" },
    "allow-mke": { type: "boolean", describe: "Restore a backup of an MKE cluster, which is untested on real MKE" },
} as const;

export const restore: Command = (program, terminal, recordExit) =>
    program.command(
        "restore [file]",
        "Restore a backup on one controller, after etcd has lost its quorum for good",
        (options) => options.positional("file", FILE_ARGUMENT).options(FILE_OPTIONS).options(OPTIONS),
        recordExit(async ({ file, from, on, gone = [], confirm, k0sBinary, k0sVersion, allowMke, ...flags }) => {
            const print = (lines: readonly string[]): void =>
                void terminal.stdout.write(`${printable(lines.join("\n"))}\n`);
            requireValidOptions({ from, on, confirm, "k0s-binary": k0sBinary, "k0s-version": k0sVersion });
            const request = {
                from,
                on,
                gone,
                confirm,
                k0sVersion,
                allowMke,
                k0sBinary: k0sBinary && resolve(k0sBinary),
                nodes: await loadNodes(file, terminal, flags),
                passphrase: process.env[PASSPHRASE_ENV_VAR] || undefined,
            };
            try {
                await restoreBackup(request, (preview) => {
                    print(describePlan(preview, Date.now()));
                    if (confirm === undefined)
                        print(["", `Nothing was changed. To restore, add --confirm ${preview.backup.clusterId}`]);
                });
            } catch (error) {
                if (!isFailure(error, REFUSAL)) throw error;
                terminal.stderr.write(`${messageOf(error)}\n`);
                return EXIT.refused;
            }
            if (confirm !== undefined)
                print([
                    "",
                    `Restored. List ${on} and the other new controllers in the program, then run \`pulumi up --refresh\`.`,
                    `If you reinstalled machines at their old addresses, list those in ${REMOVE_UNREACHABLE_ENV} for that run.`,
                ]);
            return EXIT.success;
        }),
    );

function requireValidOptions(options: Readonly<Record<string, unknown>>): void {
    // yargs collects a repeated option in an array.
    const [invalidOption] = Object.entries(options).find(([, value]) => value === "" || Array.isArray(value)) ?? [];
    if (invalidOption !== undefined)
        throw new InputError({ stage: "restore", what: `--${invalidOption} takes exactly one value` });
    const versionProblem = describeIncompleteVersion(options["k0s-version"]);
    if (versionProblem !== undefined)
        throw new InputError({ stage: "restore", what: `--k0s-version ${versionProblem}` });
}

function describePlan(preview: RestorePreview, now: number): string[] {
    return [
        ...describeBackupAndLosses(preview, now),
        "",
        "Plan:",
        ...listSteps(preview).map((step, index) => `  ${index + 1}. ${step}`),
        ...listWarnings(preview).map((warning) => `warning: ${warning}`),
    ];
}

function describeBackupAndLosses({ backup, plan }: RestorePreview, now: number): string[] {
    const backupTime = new Date(backup.takenAt).toISOString().replace(/\.\d+/, "");
    const lines = [
        `Backup of cluster ${backup.clusterId}, k0s ${plan.version}`,
        `  Taken:       ${backupTime}, ${formatAge(now - backup.takenAt)} ago`,
        `  Controllers: ${backup.members.map(({ name, address }) => `${name} (${address})`).join(", ")}`,
        `  Will be lost: every change to Kubernetes objects since ${backupTime}. Pods that were created since then are stopped.`,
    ];
    const lostAddresses = plan.lostHosts.map(([address]) => address);
    if (lostAddresses.length > 0)
        lines.push(`  Gone for good: ${lostAddresses.join(", ")}. They must never start again with their disks.`);
    return lines;
}

function listSteps({ plan }: RestorePreview): string[] {
    const { controllersToFence, workers, downgradedWorkers, resetWorkers, blankWorkers, progress, version } = plan;
    const { host } = plan.target.inputs;
    const formatHosts = (nodes: typeof controllersToFence): string =>
        formatList(nodes.map(({ inputs }) => inputs.host));
    // `progress` is how far an earlier, interrupted run of this restore got: "none", "unpacked" or "serving".
    const steps = [
        controllersToFence.length > 0 &&
            `Stop and reset the controllers ${formatHosts(controllersToFence)}. Their etcd data is kept in ${PRESERVE_DIRECTORY}.`,
        progress !== "serving" &&
            `${progress === "none" ? "Restore the backup" : "Finish the restore"} on ${host}, as the only controller.`,
        progress !== "serving" &&
            "Delete the objects of the other controllers and of the hosts that are gone, and all locks.",
        workers.length > 0 &&
            `Restart k0s on the workers ${formatHosts(workers)} with the new controller. Their volumes are not touched.`,
        downgradedWorkers.length > 0 &&
            `Before that restart, install k0s ${version} on ${formatHosts(downgradedWorkers)}.`,
        resetWorkers.length > 0 &&
            `RESET the workers ${formatHosts(resetWorkers)}, which run another minor version of k0s. Their pods stop until ` +
                "`pulumi up` joins them again. emptyDir volumes and images are erased; persistent volumes are kept.",
        blankWorkers.length > 0 && `Delete the Nodes of ${formatHosts(blankWorkers)}, which no longer have k0s.`,
    ];
    return steps.filter((step) => step !== false);
}

function listWarnings({ backup, plan }: RestorePreview): string[] {
    const { version } = plan;
    const { externalHost } = plan.settings;
    const { host, k0s } = plan.target.inputs;
    const warnings = [
        ...plan.warnings,
        backup.mke && MKE_RESTORE_WARNING,
        // Bundles are archives of container images. A backup may list them without containing them.
        ...backup.omittedBundles.map((bundle) =>
            formatMessage({
                what: `the backup omits ${bundle.path}, and no copy was found`,
                evidence:
                    "Without a registry, the controller's pods start only once `pulumi up` has copied the program's `files`.",
                advice: `To restore the bundle now, save it as ${storedBundlePath(bundle)} beside the archive.`,
            }),
        ),
        externalHost !== undefined &&
            `${externalHost} (spec.api.externalAddress) must lead to ${host} before you confirm`,
        k0s.version === undefined &&
            `if the program's \`k0s.version\` is not ${version}, set it to that before \`pulumi up\``,
    ];
    return warnings.filter((warning) => warning !== false);
}

function formatAge(milliseconds: number): string {
    const minutes = Math.max(0, Math.floor(milliseconds / 60_000));
    if (minutes < 120) return formatCount(minutes, "minute");
    return minutes < 48 * 60
        ? formatCount(Math.floor(minutes / 60), "hour")
        : formatCount(Math.floor(minutes / 1440), "day");
}
