import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stringify } from "yaml";
import { run } from "../../cli/program";
import type { RawObject } from "../../provider/model/raw-object";
import type { Simulation } from "../world/sim";

export interface Ended {
    readonly code: number;
    readonly stdout: string;
    readonly stderr: string;
}

/** Runs the command line in this process. */
export async function pulumiMke(args: readonly string[], stdin = ""): Promise<Ended> {
    const written = { stdout: "", stderr: "" };
    const into = (name: keyof typeof written) => ({ write: (text: string) => (written[name] += text) });
    const input = (async function* () {
        yield stdin;
    })();
    const code = await run(args, { stdin: input, stdout: into("stdout"), stderr: into("stderr") });
    return { code, ...written };
}

/** A folder with a `hosts.yaml` of simulated machines and the keys that it names. */
export class HostsFolder {
    readonly path = mkdtempSync(join(tmpdir(), "pulumi-mke-cli-"));

    file(name: string): string {
        return join(this.path, name);
    }

    write(sim: Simulation, sections: RawObject, name = "hosts.yaml"): string {
        const [host] = sim.hosts;
        const { proxy, privateKey, ...login } = sim.connectionArgs(host?.name ?? "");
        const { privateKey: ofProxy, ...bastion } = proxy ?? { privateKey: "" };
        writeFileSync(this.file("id"), privateKey, { mode: 0o600 });
        writeFileSync(this.file("bastion"), ofProxy, { mode: 0o600 });
        const connection = { ...login, keyPath: "id", proxy: { ...bastion, keyPath: "bastion" } };
        writeFileSync(this.file(name), stringify({ connection, ...sections }));
        return this.file(name);
    }

    remove(): void {
        rmSync(this.path, { recursive: true, force: true });
    }
}
