/** Publishes fake k0s releases for simulated hosts to download. */
import { releaseUrls } from "../../../provider/model/versions/release";
import { sha256Hex } from "./model/checksum";
import { fakeK0sBinary } from "./model/k0s-binary";
import type { Simulation } from "./simulation";

/** The version in the README and the examples. */
export const DOCUMENTED_VERSION = "v1.37.4+k0s.0";

/** Serves the release's binary and checksum file from memory, at their real URLs. */
export function publishRelease({ world }: Simulation, version: string, arch = "amd64"): void {
    const { asset, binary, checksums } = releaseUrls(version, arch);
    const content = fakeK0sBinary(version);
    world.downloads.set(binary, content);
    world.downloads.set(checksums, Buffer.from(`${sha256Hex(content)} *${asset}\n`));
}
