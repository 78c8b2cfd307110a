/** The two directories of a move, `from` and `to`, on the host of a scene. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { CopyAction, CopyPass } from "../../../provider/adapters/host/volume-copier";
import type { VolumeDirectory } from "../../../provider/model/drains/volume-moves";
import { type OverSshd, soon } from "./over-sshd";

export const MIB = 1024 * 1024;

export function volumePair(scene: OverSshd) {
    const directory = (side: string): VolumeDirectory => ({
        path: join(scene.directory, side, "it's a volume"),
        claimUid: "u",
    });
    const run = (side: string, script: string): string =>
        execFileSync("bash", ["-ec", `mkdir -p "$0"; cd "$0"; ${script}`, directory(side).path], { encoding: "utf8" });
    /** Covers names, types, contents, owners, modes, times, links and extended attributes. */
    const digest = (side: string): string =>
        run(side, "tar -c --sort=name --xattrs --pax-option=delete=atime,delete=ctime,exthdr.name=x . | cksum");

    async function copy(pass: CopyPass, onProgress?: (bytes: number) => void): Promise<number> {
        const { volumes } = scene.host;
        let bytes = 0;
        const onBytes = (count: number): void => {
            bytes += count;
            onProgress?.(bytes);
        };
        await volumes.copyTo(
            volumes,
            { from: directory("from"), to: directory("to"), pass },
            { onBytes, signal: new AbortController().signal },
            soon(),
        );
        return bytes;
    }
    const apply = (action: CopyAction) => scene.host.volumes.apply(action, directory("to"), soon());
    return { directory, run, digest, copy, apply };
}

/** A progress callback that runs `action` as soon as more than `bytes` have been sent. */
export function onceAfter(bytes: number, action: () => unknown): (sent: number) => void {
    let isDone = false;
    return (sent) => {
        if (isDone || sent <= bytes) return;
        isDone = true;
        action();
    };
}
