import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { it } from "mocha";
import { servesTls } from "../../../provider/adapters/host/serves-tls";
import { downloadRelease } from "../../../provider/stages/files/release-binary";
import { describeOverSshd, HOST, soon } from "./over-sshd";

const VERSION = "v1.36.3+k0s.2";
const BINARY = `#!/bin/sh\necho ${VERSION}\n`;
const WRONG = "0".repeat(64);
const FILES: Readonly<Record<string, string>> = {
    [`/${VERSION}/k0s-${VERSION}-arm`]: BINARY,
    [`/${VERSION}/k0s-${VERSION}-arm64`]: BINARY,
    [`/${VERSION}/k0s-${VERSION}-amd64`]: BINARY,
    [`/${VERSION}/sha256sums.txt`]: [
        `${WRONG} *k0s-${VERSION}-arm64`,
        `${WRONG} *k0s-${VERSION}-arm.sig`,
        `${createHash("sha256").update(BINARY).digest("hex")} *k0s-${VERSION}-arm`,
    ].join("\n"),
};

async function withServer(action: (port: number) => Promise<void>): Promise<void> {
    const server = createServer(({ url = "" }, response) => {
        const content = FILES[decodeURIComponent(url)];
        response.writeHead(content === undefined ? 404 : 200).end(content);
    }).listen(0, HOST);
    await once(server, "listening");
    await action((server.address() as AddressInfo).port).finally(() => server.close());
}

describeOverSshd("a k0s release on a local server", (scene) => {
    it("is installed only if it matches its published checksum", () =>
        withServer(async (port) => {
            const directory = mkdtempSync(join(scene.directory, "release-"));
            const [next, installed] = [join(directory, "next"), join(directory, "k0s")];
            const download = (arch: string, version = VERSION): Promise<string> =>
                downloadRelease(
                    { target: scene.host, hostFacts: { arch }, inputs: { environment: {} } },
                    version,
                    next,
                    soon(),
                    `http://${HOST}:${port}`,
                );
            await assert.rejects(download("arm64"), /sha256 of the download/);
            await assert.rejects(download("amd64"), /does not list k0s-\S+-amd64/);
            await assert.rejects(download("arm", "v1.36.99+k0s.0"), /404.*`k0s.version` is a k0s release/s);
            assert.deepEqual(readdirSync(directory), []);

            await download("arm");
            await scene.host.moveFile(next, installed, soon());
            assert.equal(await scene.host.k0sVersion(installed, soon()), VERSION);
            assert.deepEqual(readdirSync(directory), ["k0s"]);
        }));

    it("is not mistaken for an API server because its port is open", () =>
        withServer(async (port) => assert.equal(await servesTls(scene.host, { host: HOST, port }, soon()), false)));
});
