/** What a restore point tells about a controller's change, and the advice once that has broken writes (safety.md 39). */
import { isDeepStrictEqual } from "node:util";
import { sha256Hex } from "../../basics/hash";
import { shortList } from "../../basics/text";
import type { NodeInputs } from "../../model/inputs";
import { desiredSha256 } from "../../model/options/files";
import { compareSettingValues } from "../../model/settings/changes";
import type { FileChecksum, RestorePoint } from "../../model/settings/restore-point";
import { settingsOf } from "../host/applied-inputs";

/** Settings and files that act only on their own controller, whereas those of etcd may act once all members have them. */
const LOCAL_CHANGE = /^(spec\.(api|controllerManager|scheduler)\.|\/)/;

/** The other controllers whose failures the change cannot explain: they lack it, or have passed their tests with it. */
export function listUnaffectedPeers({ peers, changes, earlierChanges = [] }: RestorePoint): readonly string[] {
    if (changes.every(({ name }) => LOCAL_CHANGE.test(name))) return peers;
    // A restore point lists every member but its own.
    return peers.filter((peer) => earlierChanges.every(({ point }) => point.peers.includes(peer)));
}

/**
 * Who has written a file that a rollback would replace. `restored` are the checksums of what the rollback writes, which
 * an interrupted one may have written already.
 */
export function authorOf(
    { written = [] }: RestorePoint,
    { path, sha256 }: FileChecksum,
    restored: readonly FileChecksum["sha256"][],
): "pulumi-mke" | "other" | "unknown" {
    const attempts = written.filter((file) => file.path === path).map((file) => file.sha256);
    if ([...restored, ...attempts].includes(sha256)) return "pulumi-mke";
    return attempts.length === 0 ? "unknown" : "other";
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
        sentences.filter(Boolean).join("\n") ||
        "This update changed no setting, so the restart has loaded an earlier change: correct k0s.yaml or the files that it names on the host, and restart k0s."
    );
}
