import { isIP } from "node:net";
import type { Duplex, Readable } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { CommandError, ConnectionError, InputError, messageOf } from "../../basics/errors";
import type { HostFacts } from "../../model/host";
import { MARKER_PATH, parseHostProbe } from "./probe";
import type { NodeKind } from "../../model/inputs";
import type { Listener } from "../../model/kubelet-start";
import type { SshEndpoint } from "../ssh/endpoint";
import { isPlainPath } from "./command-line";
import { FileReader } from "./file-reader";
import type { Host, HostView, ProbePaths } from "./index";
import { type MachineGuard, type MachineIdentity, otherMachineError } from "./machine";
import { isReadOnlyScript, type ScriptName, type ScriptVariables } from "./program";
import type { RootShell } from "./root-shell";
import { lines, linesOf, serviceName } from "./values";

const MAX_FILE = 4 * 1024 * 1024;

/** Milliseconds without a response after which a port counts as blocked by a firewall. */
const REACH_TIME = 5_000;

/** `HostView` over SSH. Each method runs a script from `scripts/` or opens a stream. */
export abstract class SshView implements HostView {
    /** Set by the first probe; "" until then. */
    protected machineId = "";
    private readonly files: FileReader;

    constructor(
        readonly address: string,
        protected readonly endpoint: SshEndpoint,
        protected readonly shell: RootShell,
    ) {
        this.files = new FileReader(address, (paths, stage, deadline) => {
            const values = { FILES: lines(paths, address), LIMIT: String(MAX_FILE) };
            return this.run("read-files", values, stage, "failed", deadline);
        });
    }

    get isLost(): boolean {
        return this.endpoint.isLost;
    }

    keep(): () => void {
        return this.endpoint.keep();
    }

    abstract onMachine(machine: MachineIdentity): Host;

    hostKeyFingerprint(deadline: Deadline): Promise<string> {
        return this.endpoint.hostKeyFingerprint(deadline);
    }

    forgetKey(): void {
        this.endpoint.forgetKey();
    }

    async probe({ dataDir, k0sPath, kubeletRootDir }: ProbePaths, deadline: Deadline): Promise<HostFacts> {
        const values = {
            DATA_DIR: dataDir,
            K0S: k0sPath,
            KUBELET_ROOT_DIR: kubeletRootDir ?? "",
            MARKER: MARKER_PATH,
        };
        const answer = await this.run("probe", values, "probing", "the host probe failed", deadline);
        const facts = parseHostProbe(answer.toString(), this.address, dataDir, kubeletRootDir);
        this.requireSameMachine(facts);
        return { ...facts, hostKey: await this.hostKeyFingerprint(deadline) };
    }

    readFile(path: string, deadline: Deadline): Promise<Buffer | undefined> {
        return this.files.read(path, deadline);
    }

    async exists(path: string, deadline: Deadline): Promise<boolean> {
        const stage = `looking for ${path}`;
        const answer = (await this.run("exists", { FILE: path }, stage, "failed", deadline)).toString();
        if (answer !== "yes" && answer !== "no") throw this.unexpected(stage, "unexpected output");
        return answer === "yes";
    }

    async openFile(path: string, deadline: Deadline): Promise<{ readonly size: number; readonly content: Readable }> {
        const stage = `reading ${path}`;
        this.requirePlain(path, stage);
        const answer = (await this.run("file-size", { FILE: path }, stage, "failed", deadline)).toString().trim();
        if (!/^\d+$/.test(answer)) throw this.unexpected(stage, "there is no such file");
        const size = Number(answer);
        return { size, content: await this.shell.send(path, size, stage, deadline) };
    }

    async k0sVersion(path: string, deadline: Deadline): Promise<string | undefined> {
        const answer = await this.run("k0s-version", { K0S: path }, "reading the k0s version", "failed", deadline);
        return answer.toString().trim() || undefined;
    }

    async sha256(path: string, deadline: Deadline): Promise<string | undefined> {
        const answer = await this.run("sha256", { FILE: path }, `reading ${path}`, "failed", deadline);
        const sum = answer.toString().trim();
        return sum === "absent" ? undefined : sum;
    }

    async serviceState(
        role: NodeKind,
        deadline: Deadline,
    ): Promise<{ active: string; sub: string; restarts: number } | undefined> {
        const stage = `checking ${serviceName(role)}`;
        const values = { SERVICE: serviceName(role) };
        const answer = (await this.run("service-state", values, stage, "failed", deadline)).toString().trim();
        if (answer === "absent") return undefined;
        const parts = /^(\S+) (\S+) (\d+)$/.exec(answer);
        if (parts === null) throw this.unexpected(stage, `unexpected output: ${answer.slice(0, 80)}`);
        return { active: parts[1] ?? "", sub: parts[2] ?? "", restarts: Number(parts[3]) };
    }

    async journal(role: NodeKind, count: number, deadline: Deadline): Promise<string> {
        const values = { SERVICE: serviceName(role), LINES_WANTED: String(count) };
        return (await this.run("journal", values, "reading the journal", "failed", deadline)).toString();
    }

    connect(host: string, port: number, deadline: Deadline): Promise<Duplex> {
        return this.endpoint.forward(host, port, deadline);
    }

    async reach(host: string, port: number, deadline: Deadline): Promise<"open" | "refused" | "blocked"> {
        // Connect first, so that an SSH failure is not reported as a blocked port.
        await this.endpoint.hostKeyFingerprint(deadline);
        try {
            (await this.endpoint.forward(host, port, deadline.within(REACH_TIME))).destroy();
            return "open";
        } catch (error) {
            return reachability(error);
        }
    }

    async listeners(deadline: Deadline): Promise<readonly Listener[]> {
        const stage = "listing the listening sockets";
        const answer = await this.run("list-listeners", { TABLES: "/proc/net" }, stage, "failed", deadline);
        return linesOf(answer).map((line) => {
            const [, port, inode] = /^([0-9A-F]{4}) (\d+)$/.exec(line) ?? [];
            if (port === undefined || inode === undefined) throw this.unexpected(stage, "unexpected output");
            return { port: Number.parseInt(port, 16), inode };
        });
    }

    async resolve(names: readonly string[], deadline: Deadline): Promise<ReadonlyMap<string, readonly string[]>> {
        const values = { NAMES: lines(names, this.address) };
        const found = linesOf(await this.run("resolve", values, "resolving names", "failed", deadline));
        const pairs = found.map((line) => line.split(" "));
        const addresses = (name: string): string[] =>
            pairs.flatMap(([one, address = ""]) => (one === name && isIP(address) !== 0 ? address : []));
        const answered = names.map((name) => [name, addresses(name)] as const);
        return new Map(answered.filter(([, own]) => own.length > 0));
    }

    /** Runs a script. If the script changes the host, `guard` first verifies that this is the expected machine. */
    protected async runOn(
        guard: MachineGuard | undefined,
        name: ScriptName,
        values: ScriptVariables,
        stage: string,
        failure: string,
        deadline: Deadline,
    ): Promise<Buffer> {
        const found = isReadOnlyScript(name) ? undefined : guard;
        const outcome = await this.shell.run(name, { ...values, ...found?.values }, stage, deadline);
        found?.check(outcome, stage, this.address);
        const { exitCode, stdout, stderr } = outcome;
        if (exitCode === 0) return stdout;
        throw new CommandError({ stage, host: this.address, what: failure, exitCode, output: stderr });
    }

    private run(
        name: ScriptName,
        values: ScriptVariables,
        stage: string,
        failure: string,
        deadline: Deadline,
    ): Promise<Buffer> {
        return this.runOn(undefined, name, values, stage, failure, deadline);
    }

    /** Compares machine IDs, because an address may lead to a clone of the machine that has the same host key. */
    private requireSameMachine({ machineId }: HostFacts): void {
        if (this.machineId !== "" && machineId !== this.machineId) {
            throw otherMachineError("probing", this.address, `machine ${machineId}`, `machine ${this.machineId}`);
        }
        this.machineId = machineId;
    }

    protected requirePlain(path: string, stage: string): void {
        if (isPlainPath(path)) return;
        throw new InputError({
            stage,
            host: this.address,
            what: `the path ${JSON.stringify(path)} may contain only letters, digits and / . _ + @ % = -`,
        });
    }

    protected unexpected(stage: string, what: string): CommandError {
        return new CommandError({ stage, host: this.address, what });
    }
}

function reachability(error: unknown): "refused" | "blocked" {
    const message = messageOf(error);
    if (/refused/i.test(message)) return "refused";
    const forbidden = error instanceof ConnectionError && !error.retryable;
    if (forbidden) throw error;
    return "blocked";
}
