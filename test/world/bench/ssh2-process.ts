/** A child process that probes each host with ssh2 alone. This is the baseline for a refresh and an adoption. */
import { Client } from "ssh2";
import { buildCommandLine } from "../../../provider/adapters/host/command-line";
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { encodeScript } from "../../../provider/adapters/host/script-protocol";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { type Cost, costOf, forEachConcurrently } from "./measure";
import { serve } from "./bench-process";
import type { SshHost } from "./simulation-process";

export type Ssh2Methods = typeof methods;

const PATHS = { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: MARKER_PATH };
const { line: COMMAND_LINE } = buildCommandLine({ kind: "program" }, "root", "");
const PROBE_SCRIPT = encodeScript("probe", PATHS, buildScriptBody("probe"), 20);

const methods = {
    probeAll: (hosts: readonly SshHost[]): Promise<Cost> => costOf(() => forEachConcurrently(hosts, probe)),
};

/** Connects, runs the provider's probe script, and discards the output. */
function probe({ host, connection: { user: username, port, privateKey } }: SshHost): Promise<void> {
    return new Promise((resolve, reject) => {
        const client = new Client();
        client.on("error", reject);
        client.on("ready", () => {
            client.setNoDelay(true);
            client.exec(COMMAND_LINE, (error, channel) => {
                if (error) return reject(error);
                channel.on("close", () => {
                    client.end();
                    resolve();
                });
                channel.resume().end(PROBE_SCRIPT);
            });
        });
        client.connect({ host, port, username, privateKey });
    });
}

serve(methods);
