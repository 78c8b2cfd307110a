/** An arm64 machine replaces a worker of an amd64 cluster. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { K0S_VERSION } from "../../world/sim";
import { fakeK0sBinary } from "../../world/sim/model/k0s-binary";
import { publishRelease } from "../../world/sim/release";
import { temporaryFolder } from "../../world/support/server-process";

const START = { cp: "c1", pools: { pool: "w1" }, plain: true };
const REPLACED = { pools: { pool: "w1=w9" } };
/** The first 20 bytes of an amd64 build of k0s. */
const AMD64_HEADER = Buffer.from("7f454c4602010100000000000000000002003e00", "hex");

function addMachine({ sim }: Scene): void {
    sim.addHost("w9", { address: "10.93.0.99", arch: "arm64" });
}

describeScenes("a successor of another architecture", __filename, [
    {
        title: "downloads the release of the cluster's version, and the preview warns if it may be out of reach",
        start: START,
        async play(scene) {
            addMachine(scene);
            assert.equal(await scene.preview(REPLACED), "");
            assert.match(scene.warnings, /must download k0s for arm64[^]*github\.com[^]*`k0s.localPath`/);
            assert.match(await scene.tryUp(REPLACED), /cannot download[^]*specify `k0s.downloadUrl`/);
            assert.deepEqual(scene.erased, []);

            publishRelease(scene.sim, K0S_VERSION, "arm64");
            await scene.up(REPLACED);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "fails the preview if its source is for the old architecture, and joins with its own",
        start: START,
        async play(scene) {
            addMachine(scene);
            const withSource = (k0s: object) => ({ ...REPLACED, per: { w9: { k0s } } });
            const urlFor = (arch: string): string => `https://downloads.example.com/k0s-${K0S_VERSION}-${arch}`;
            const folder = temporaryFolder("architectures");
            const localPath = join(folder.path, "k0s");
            writeFileSync(localPath, AMD64_HEADER);
            const ofFile = await scene.preview(withSource({ localPath })).finally(() => folder.remove());
            assert.match(ofFile, /the host is arm64, but `k0s.localPath` is for amd64/);
            const ofUrl = await scene.preview(withSource({ downloadUrl: urlFor("amd64") }));
            assert.match(ofUrl, /the host is arm64, but `k0s.downloadUrl` is for amd64[^]*for this architecture/);

            scene.sim.world.downloads.set(urlFor("arm64"), fakeK0sBinary(K0S_VERSION));
            await scene.up(withSource({ downloadUrl: urlFor("arm64") }));
        },
    },
]);
