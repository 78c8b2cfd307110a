import { createHash } from "node:crypto";
import { releaseUrls } from "../../../provider/stages/files/release-binary";
import { k0sProgram } from "./model/k0s-program";
import type { Simulation } from "./simulation";

/** Lets simulated hosts download this k0s release. It is served from memory. */
export function publishRelease({ world }: Simulation, version: string): void {
    const { asset, binary, checksums } = releaseUrls(version, "amd64");
    const content = k0sProgram(version);
    world.downloads.set(binary, content);
    world.downloads.set(checksums, Buffer.from(`${createHash("sha256").update(content).digest("hex")} *${asset}\n`));
}
