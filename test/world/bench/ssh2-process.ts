/** A child process that probes each host with ssh2 alone. This is the baseline for a refresh and an adoption. */
import { Client } from "ssh2";
import { buildCommandLine } from "../../../provider/adapters/host/command-line";
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { encodeScript } from "../../../provider/adapters/host/script-protocol";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { costOf, forEachConcurrently } from "./measure";
import { serve } from "./bench-process";
import type { SshHost } from "./simulation-process";

const PROBE_TIMEOUT_SECONDS = 20;
const PATHS = { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: MARKER_PATH };
/** This command starts a shell as root, which reads the script from standard input. */
const { line: COMMAND_LINE } = buildCommandLine({ kind: "program" }, "root", "");
const PROBE_SCRIPT = encodeScript("probe", PATHS, buildScriptBody("probe"), PROBE_TIMEOUT_SECONDS);

export const methods = {
    probeAll: (hosts: readonly SshHost[]) => costOf(() => forEachConcurrently(hosts, probe)),
};

/** Connects, runs the provider's probe script, and discards the output. */
async function probe({ host, connection: { user: username, port, privateKey } }: SshHost): Promise<void> {
    const client = new Client();
    await new Promise((resolve, reject) => {
        client.on("error", reject).on("ready", () => {
            client.setNoDelay(true).exec(COMMAND_LINE, (error, channel) => {
                if (error) reject(error);
                else channel.on("close", resolve).resume().end(PROBE_SCRIPT);
            });
        });
        client.connect({ host, port, username, privateKey });
    });
    client.end();
}

serve(methods);
