/** Copies a volume's directory between hosts. `scripts/lib-volume.sh` describes what a move stores there. */
import type { Deadline } from "../../basics/deadline";
import type { VolumeDirectory } from "../../model/drains/volume-moves";
import { relay, type RelayWatch, type ScriptStream } from "./relay";
import type { RunScript, ScriptVariables } from "./script-protocol";

/**
 * - `reserve`: permits copies into the directory. Fails if it has other content.
 * - `checksum`: flushes the copy and stores its checksums, which shortens the final pass.
 * - `discard`: deletes the copy, if the directory is reserved.
 * - `release`: ends the reservation, because the copy has become the volume.
 * - `retire`: marks the directory as stale, so that the same volume may move back into it.
 */
export type CopyAction = "reserve" | "checksum" | "discard" | "release" | "retire";

/** See `scripts/volume-receive.sh`. */
export type CopyPass = "live" | "final" | "confirm";

export interface CopyRequest {
    readonly from: VolumeDirectory;
    /** Must be reserved. */
    readonly to: VolumeDirectory;
    readonly pass: CopyPass;
}

export class VolumeCopier {
    constructor(
        protected readonly address: string,
        protected readonly run: RunScript,
        private readonly open: RunScript<ScriptStream>,
    ) {}

    async apply(action: CopyAction, directory: VolumeDirectory, deadline: Deadline): Promise<void> {
        await this.run(
            "volume-copy",
            { ...variablesOf(directory), ACTION: action },
            `${directory.path}: ${action}`,
            deadline,
        );
    }

    /** True if a reserved copy still has the paths and contents that its final pass verified. */
    async isUnchanged(directory: VolumeDirectory, deadline: Deadline): Promise<boolean> {
        const values = { ...variablesOf(directory), ACTION: "compare" };
        return (await this.run("volume-copy", values, `checking ${directory.path}`, deadline)).toString() === "same";
    }

    /** Copies what differs from this host to `target`. */
    async copyTo(
        target: VolumeCopier,
        { from, to, pass }: CopyRequest,
        watch: RelayWatch,
        deadline: Deadline,
    ): Promise<void> {
        const stage = `copying ${from.path}`;
        const sender = await this.open("volume-send", { ...variablesOf(from), PASS: pass }, stage, deadline);
        try {
            const receiver = await target.open("volume-receive", { ...variablesOf(to), PASS: pass }, stage, deadline);
            await relay(sender, receiver, watch).finally(receiver.close);
        } finally {
            sender.close();
        }
    }
}

export function variablesOf({ path, claimUid }: VolumeDirectory): ScriptVariables {
    return { DIRECTORY: path, ID: claimUid };
}
