/** Decides whether a controller's change has broken writes, and explains that to the user (safety.md 39). */
import { isDeepStrictEqual } from "node:util";
import { sha256Hex } from "../../basics/hash";
import { shortList } from "../../basics/text";
import type { NodeInputs } from "../../model/inputs";
import { desiredSha256 } from "../../model/options/files";
import { compareSettingValues } from "../../model/settings/changes";
import type { RestorePoint, WriteFailure, WriteWatch } from "../../model/settings/restore-point";
import { settingsOf } from "../host/applied-inputs";

/** Milliseconds. A starting API server rejects requests until it has loaded its roles and admission plugins. */
export const REJECTION_LIMIT = 20_000;
const START_LIMIT = 45_000;
const START_TIME_PER_GIB = 30_000;

export function isWriteOutage(watch: WriteWatch): boolean {
    const { point, failures, isRestored } = watch;
    const startLimit = START_LIMIT + (START_TIME_PER_GIB * point.databaseBytes) / 2 ** 30;
    const rejectedFor = durationOf(watch, ["api-rejects"]);
    // Nothing is left to undo, so the old settings get the usual time to start.
    if (isRestored) return durationOf(watch, ["etcd-rejects"]) >= REJECTION_LIMIT || rejectedFor >= startLimit;
    if (failures.at(-1)?.kind === "etcd-rejects" || rejectedFor >= REJECTION_LIMIT) return true;
    return durationOf(watch, ["api-down", "api-rejects", blocksQuorum(watch) && "etcd-down"]) >= startLimit;
}

/** The controller's etcd stays down, but that is either no outage or not due to the change. */
export function isHarmlessStop(watch: WriteWatch): boolean {
    return !watch.isRestored && !blocksQuorum(watch) && durationOf(watch, ["etcd-down"]) >= REJECTION_LIMIT;
}

/** With three members, the cluster accepts writes however long this one takes to start. */
function blocksQuorum({ point, succeededAt }: WriteWatch): boolean {
    return point.peers.length < 2 && point.settings !== undefined && succeededAt === undefined;
}

/** For how long all tests have failed in one of these ways. */
function durationOf({ failures }: WriteWatch, kinds: readonly (WriteFailure["kind"] | false)[]): number {
    const latest = failures.slice(failures.findLastIndex(({ kind }) => !kinds.includes(kind)) + 1);
    return (latest.at(-1)?.at ?? 0) - (latest[0]?.startedAt ?? 0);
}

/** `names` are settings, "environment" or paths. Whatever the program has not edited is being repaired. */
export function withOrigins(
    names: readonly string[],
    previous: NodeInputs,
    inputs: NodeInputs,
): RestorePoint["changes"] {
    const edited = compareSettingValues(previous, inputs).map(({ name }) => name);
    if (!isDeepStrictEqual(previous.environment, inputs.environment)) edited.push("environment");
    return names.map((name) => ({
        name,
        isRepair: !edited.includes(name) && isDeepStrictEqual(previous.files[name], inputs.files[name]),
    }));
}

export function hashOfChangedInputs(inputs: NodeInputs): string {
    const files = Object.entries(inputs.files).map(([path, file]) => [
        path,
        desiredSha256(file),
        file.mode,
        file.owner,
    ]);
    return sha256Hex(JSON.stringify([settingsOf(inputs), files]));
}

export function adviseOnChanges({ changes }: RestorePoint): string {
    const [edited, repaired] = [false, true].map((isRepair) =>
        shortList(changes.filter((change) => change.isRepair === isRepair).map(({ name }) => name)),
    );
    const sentences = [
        edited && `The program changed ${edited}: correct or revert that edit.`,
        repaired &&
            `The update undid a manual change of ${repaired}: put the host's value into the program, or \`pulumi up\` will undo it again.`,
    ];
    return (
        sentences.filter(Boolean).join(" ") ||
        "This update changed no setting, so the restart has loaded an earlier change: correct k0s.yaml or the files that it names on the host, and restart k0s."
    );
}
