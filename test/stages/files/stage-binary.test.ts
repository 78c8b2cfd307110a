import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { CommandError, LocalFileError, RefusedError } from "../../../provider/basics/errors";
import type { K0sSource } from "../../../provider/model/inputs";
import { nothingToDo } from "../../../provider/stages/stage";
import { installJoinBinary } from "../../../provider/stages/files/stage-binary";
import { blankHost, cluster } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { HELPER_VERSION } from "../../world/support/fake-host";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";
import { temporaryFolder } from "../../world/support/server-process";

const PATH = "/usr/local/bin/k0s";
const URL = "https://example.com/k0s";

function world(k0s: Partial<K0sSource>, options: OperationFixtureOptions = {}): OperationFixture {
    return buildOperation({ ...options, inputs: { k0s: { installPath: PATH, ...k0s } } });
}

const stage = (world: OperationFixture): Promise<unknown> => stageOutcome(world, installJoinBinary);
/** How the program got to the host. */
const ways = ({ calls }: OperationFixture): string[] => callsStartingWith(calls, "c3 put", "c3 download", "c1");

describe("staging k0s", () => {
    const folder = temporaryFolder("k0s");
    const localPath = join(folder.path, "k0s");
    before(() => writeFileSync(localPath, "program"));
    after(() => folder.remove());

    it("does nothing if the wanted version is installed, whatever the source", async () => {
        const there = world({ localPath, downloadUrl: URL });
        there.files.set(PATH, HELPER_VERSION);
        assert.deepEqual(await stage(there), nothingToDo(`${HELPER_VERSION} is already installed`));
        assert.deepEqual(ways(there), []);
        assert.equal(there.operation.progress.installedBinary, false);
    });

    it("replaces another version", async () => {
        const other = world({});
        other.files.set(PATH, "v1.30.0+k0s.0");
        assert.match(String(await stage(other)), /copied from 10\.0\.0\.1$/);
    });

    it("takes the local file before anything else", async () => {
        const read: string[] = [];
        const local: OperationFixture = world(
            { localPath, downloadUrl: URL, sha256: "cafe" },
            {
                target: {
                    putExecutable: async (path, content) => {
                        read.push(await text(content));
                        local.files.set(path, HELPER_VERSION);
                    },
                },
            },
        );
        assert.equal(await stage(local), `${HELPER_VERSION} from a local file`);
        assert.deepEqual(read, ["program"]);
        assert.deepEqual(ways(local), [`c3 putExecutable ${PATH} 7 cafe`]);
    });

    it("prefers a download to a copy from the helper", async () => {
        const download = world({ downloadUrl: URL, sha256: "cafe" });
        assert.equal(await stage(download), `${HELPER_VERSION} downloaded`);
        assert.deepEqual(ways(download), [`c3 downloadExecutable ${URL} ${PATH} cafe`]);
    });

    it("gives the download the proxy in `environment`", async () => {
        let used: string | undefined;
        const download: OperationFixture = world(
            { downloadUrl: URL },
            {
                target: {
                    downloadExecutable: (_url, path, _sha256, _deadline, proxy) => {
                        used = proxy?.https;
                        download.files.set(path, HELPER_VERSION);
                        return Promise.resolve();
                    },
                },
            },
        );
        Object.assign(download.operation.inputs, { environment: { HTTPS_PROXY: "http://proxy.example:3128" } });
        await stage(download);
        assert.equal(used, "http://proxy.example:3128");
    });

    it("falls back to the helper's binary, with its size and checksum", async () => {
        const copy = world({});
        await stage(copy);
        assert.deepEqual(ways(copy), [`c1 sha256 ${PATH}`, `c1 openFile ${PATH}`, `c3 putExecutable ${PATH} 3 ab12`]);
    });

    it("records that pulumi-mke installed the binary", async () => {
        const copy = world({});
        await stage(copy);
        assert.equal(copy.operation.progress.installedBinary, true);
    });

    it("refuses to copy MKE's binary to another architecture, and downloads no release in its place", async () => {
        const arm = world({}, { hostFacts: blankHost("c3", { arch: "arm64" }), cluster: cluster({ mke: true }) });
        await assert.rejects(stage(arm), (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.match(error.message, /the host is arm64, but the k0s binary on 10\.0\.0\.1 is for amd64/);
            return true;
        });
        assert.deepEqual(ways(arm), []);
    });

    it("names a local file that cannot be read", async () => {
        const missing = world({ localPath: join(folder.path, "none") });
        await assert.rejects(
            stage(missing),
            (error: Error) => error instanceof LocalFileError && /none cannot be read/.test(error.message),
        );
        assert.deepEqual(ways(missing), []);
    });

    for (const [found, words] of [
        ["v1.30.0+k0s.0", /k0s is v1\.30\.0\+k0s\.0, wanted v1\.35\.4\+k0s\.0/],
        [undefined, /k0s is not a working k0s binary, wanted v1\.35\.4\+k0s\.0/],
    ] as const) {
        it(`fails if the transferred file is ${found ?? "no k0s"}, and records it for cleanup`, async () => {
            const wrong = world({ version: "v1.35.4+k0s.0" }, { target: { k0sVersion: async () => found } });
            await assert.rejects(
                stage(wrong),
                (error: Error) => error instanceof CommandError && words.test(error.message),
            );
            assert.equal(wrong.operation.progress.installedBinary, true);
        });
    }
});
