/** A process with bare ssh2: what it takes to ask each machine the same, and to read its answer to the end. */
import { Client } from "ssh2";
import { buildCommandLine } from "../../../provider/adapters/host/command-line";
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { encodeScript } from "../../../provider/adapters/host/script-protocol";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { type Cost, costOf, inParallel } from "./cost";
import { serve } from "./process";
import type { Machine } from "./world";

export type Bare = typeof bare;

const PATHS = { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: MARKER_PATH };
const { line: LINE } = buildCommandLine({ kind: "program" }, "root", "");
const PROBE = encodeScript("probe", PATHS, buildScriptBody("probe"), 20);

const bare = {
    read: (machines: readonly Machine[]): Promise<Cost> => costOf(() => inParallel(machines, probe)),
};

function probe({ host, connection: { user: username, port, privateKey } }: Machine): Promise<void> {
    return new Promise((resolve, reject) => {
        const client = new Client();
        client.on("error", reject);
        client.on("ready", () => {
            client.setNoDelay(true);
            client.exec(LINE, (error, channel) => {
                if (error) return reject(error);
                channel.on("close", () => {
                    client.end();
                    resolve();
                });
                channel.resume().end(PROBE);
            });
        });
        client.connect({ host, port, username, privateKey });
    });
}

serve(bare);
