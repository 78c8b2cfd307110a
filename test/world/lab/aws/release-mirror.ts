/** Serves the k0s binary under test to the lab's machines, under the URLs of its release on GitHub. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:https";
import { TestCa } from "../../support/pki";
import type { K0sBinary } from "../from-blank";
import { GATEWAY } from "../machines";

const HOST = "github.com";

export interface ReleaseMirror {
    /** Shell commands that make a machine use and trust the mirror. */
    readonly machineSetup: string;
    close(): void;
}

export async function startReleaseMirror({ localPath, version }: K0sBinary): Promise<ReleaseMirror> {
    const binary = await readFile(localPath);
    const [directory, asset] = [`/k0sproject/k0s/releases/download/${version}`, `k0s-${version}-amd64`];
    const files = new Map<string, Buffer | string>([
        [`${directory}/${asset}`, binary],
        [`${directory}/sha256sums.txt`, `${createHash("sha256").update(binary).digest("hex")} *${asset}\n`],
    ]);
    const ca = await TestCa.create("lab-mirror");
    const server = createServer(await ca.issue(`CN=${HOST}`, [HOST]), ({ url = "" }, response) => {
        const file = files.get(decodeURIComponent(url));
        response.writeHead(file === undefined ? 404 : 200).end(file);
    });
    await once(server.listen(443, GATEWAY), "listening");
    return {
        machineSetup: `echo '${GATEWAY} ${HOST}' >> /etc/hosts; echo '${ca.cert}' >> /etc/ssl/certs/ca-certificates.crt`,
        close: () => server.close().closeAllConnections(),
    };
}
