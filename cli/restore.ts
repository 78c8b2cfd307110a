import { resolve } from "node:path";
import { InputError, messageOf, RefusedError } from "../provider/basics/errors";
import { counted, printable } from "../provider/basics/text";
import { incompleteVersion } from "../provider/model/k0s-version";
import { PRESERVE_DIRECTORY } from "../provider/model/own-entries";
import { UNTESTED_ON_MKE } from "../provider/model/refusals";
import { restore as restoreBackup, type RestorePreview } from "../provider/restore";
import { PASSPHRASE } from "./backup";
import type { Command } from "./command";
import { FILE, FILE_OPTIONS, subjectsIn } from "./subjects";
import { EXIT, type ExitCode } from "./terminal";

const TEXT = { type: "string", requiresArg: true } as const;

const OPTIONS = {
    from: { ...TEXT, demandOption: true, describe: `Local archive; an encrypted one requires ${PASSPHRASE}` },
    on: { ...TEXT, demandOption: true, describe: "Blank machine or surviving controller to restore on" },
    gone: { type: "string", array: true, nargs: 1, describe: "Host that will never start again (repeatable)" },
    confirm: { ...TEXT, describe: "The backup's cluster ID; without it, only the plan is printed" },
    "k0s-binary": { ...TEXT, describe: "Local k0s binary to install, instead of the file's source or the release" },
    "k0s-version": { ...TEXT, describe: "The backup's k0s version, if the archive does not record it" },
    "allow-mke": { type: "boolean", describe: "Restore a backup of an MKE cluster, which is untested on real MKE" },
} as const;

export const restore: Command = (program, terminal, recordExit) =>
    program.command(
        "restore [file]",
        "Restore a backup on one controller, after etcd has lost its quorum for good",
        (options) => options.positional("file", FILE).options(FILE_OPTIONS).options(OPTIONS),
        ({ file, from, on, gone = [], confirm, k0sBinary, k0sVersion, allowMke, ...flags }) => {
            const print = (lines: readonly string[]): void =>
                void terminal.stdout.write(`${printable(lines.join("\n"))}\n`);
            const run = async (): Promise<ExitCode> => {
                requireValid({ from, on, confirm, "k0s-binary": k0sBinary, "k0s-version": k0sVersion });
                const request = {
                    ...{ from, on, gone, confirm, k0sVersion, allowMke, k0sBinary: k0sBinary && resolve(k0sBinary) },
                    nodes: await subjectsIn(file, terminal, flags),
                    passphrase: process.env[PASSPHRASE] || undefined,
                };
                try {
                    await restoreBackup(request, (preview) => {
                        print(describePlan(preview, Date.now()));
                        if (confirm === undefined)
                            print(["", `Nothing was changed. To restore, add --confirm ${preview.backup.clusterId}`]);
                    });
                } catch (error) {
                    if (!(error instanceof RefusedError)) throw error;
                    terminal.stderr.write(`${messageOf(error)}\n`);
                    return EXIT.refused;
                }
                if (confirm !== undefined)
                    print([
                        "",
                        `Restored. List ${on} and the other new controllers in the program, then run \`pulumi up --refresh\`.`,
                    ]);
                return EXIT.fine;
            };
            return recordExit(run());
        },
    );

function requireValid(options: Readonly<Record<string, unknown>>): void {
    // yargs collects a repeated option in an array.
    const [name] = Object.entries(options).find(([, value]) => value === "" || Array.isArray(value)) ?? [];
    const version = options["k0s-version"] === undefined ? undefined : incompleteVersion(options["k0s-version"]);
    const what = name === undefined ? version && `--k0s-version ${version}` : `--${name} takes exactly one value`;
    if (what !== undefined) throw new InputError({ stage: "restore", what });
}

function describePlan({ backup, plan }: RestorePreview, now: number): string[] {
    const { target, fence, workers, lost, progress, version } = plan;
    const { revertedWorkers, resetWorkers, blankWorkers } = plan;
    const { externalHost } = plan.settings;
    const { host, files, k0s } = target.inputs;
    const taken = new Date(backup.takenAt).toISOString().replace(/\.\d+/, "");
    const hostsOf = (nodes: typeof fence): string => nodes.map(({ inputs }) => inputs.host).join(", ");
    const steps = [
        fence.length > 0 &&
            `Stop and reset the controllers ${hostsOf(fence)}. Their etcd data is kept in ${PRESERVE_DIRECTORY}.`,
        progress !== "serving" &&
            `${progress === "none" ? "Restore the backup" : "Finish the restore"} on ${host}, as the only controller.`,
        progress !== "serving" &&
            "Delete the objects of the other controllers and of the hosts that are gone, and all locks.",
        workers.length > 0 &&
            `Restart k0s on the workers ${hostsOf(workers)} with the new controller. Their volumes are not touched.`,
        revertedWorkers.length > 0 && `Before that restart, install k0s ${version} on ${hostsOf(revertedWorkers)}.`,
        resetWorkers.length > 0 &&
            `RESET the workers ${hostsOf(resetWorkers)}, which run another minor version of k0s. Their pods stop until ` +
                "`pulumi up` joins them again. emptyDir volumes and images are erased; persistent volumes are kept.",
        blankWorkers.length > 0 && `Delete the Nodes of ${hostsOf(blankWorkers)}, which no longer have k0s.`,
    ];
    const bundles = backup.omittedBundles.filter((path) => !(path in files));
    const warnings = [
        ...plan.warnings,
        backup.mke && UNTESTED_ON_MKE,
        bundles.length > 0 &&
            `the backup omits ${bundles.join(", ")}. Without a registry, the controller's pods start only once \`pulumi up\` has copied the program's \`files\``,
        externalHost !== undefined &&
            `${externalHost} (spec.api.externalAddress) must lead to ${host} before you confirm`,
        k0s.version === undefined &&
            `if the program's \`k0s.version\` is not ${version}, set it to that before \`pulumi up\``,
    ];
    return [
        `Backup of cluster ${backup.clusterId}, k0s ${version}`,
        `  Taken:       ${taken}, ${ageOf(now - backup.takenAt)} ago`,
        `  Controllers: ${backup.members.map(({ name, address }) => `${name} (${address})`).join(", ")}`,
        `  Will be lost: every change to Kubernetes objects since ${taken}. Pods that were created since then are stopped.`,
        ...(lost.length === 0
            ? []
            : [
                  `  Gone for good: ${lost.map(([address]) => address).join(", ")}. They must never start again with their disks.`,
              ]),
        "",
        "Plan:",
        ...steps.filter((step) => step !== false).map((step, index) => `  ${index + 1}. ${step}`),
        ...warnings.filter((warning) => warning !== false).map((warning) => `warning: ${warning}`),
    ];
}

function ageOf(milliseconds: number): string {
    const minutes = Math.max(0, Math.floor(milliseconds / 60_000));
    if (minutes < 120) return counted(minutes, "minute");
    return minutes < 48 * 60 ? counted(Math.floor(minutes / 60), "hour") : counted(Math.floor(minutes / 1440), "day");
}
