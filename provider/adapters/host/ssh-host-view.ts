import { isIP } from "node:net";
import type { Duplex, Readable } from "node:stream";
import { Deadline } from "../../basics/deadline";
import { comesFrom, CommandError, InputError, isFailure, MAY_PASS, messageOf, UNOBSERVED } from "../../basics/errors";
import type { HostFacts } from "../../model/host";
import { MARKER_PATH, parseScopedProbe, type ProbedFacts, type ProbeScope } from "./probe";
import type { NodeKind } from "../../model/inputs";
import type { Listener } from "../../model/checks/kubelet-start";
import { parseJsonObject, type RawObject } from "../../model/raw-object";
import type { SshEndpoint } from "../ssh/endpoint";
import { isShellSafePath } from "./command-line";
import { FileReader } from "./file-reader";
import type { Host, HostView, ProbePaths } from "./index";
import { type MachineGuard, type MachineIdentity, otherMachineError } from "./machine-guard";
import { isReadOnlyScript, type ScriptName, type ScriptVariables } from "./script-protocol";
import type { RootShell } from "./root-shell";
import { directoryVariables, joinLines, serviceName, splitOutputLines } from "./script-variables";
import { keepsMachineId } from "../../model/membership/machine-id";

const MAX_FILE_BYTES = 4 * 1024 * 1024;

/** Milliseconds without a response after which a port counts as blocked by a firewall. */
const PORT_PROBE_TIMEOUT_MS = 5_000;
/** Milliseconds for a probe's tunnel command to start. A slow login shell must not make a port seem blocked. */
const TUNNEL_START_MS = 30_000;

/** `HostView` over SSH. Each method runs a script from `scripts/` or opens a stream. */
export abstract class SshHostView implements HostView {
    /** Set by the first probe; "" until then. */
    protected machineId = "";
    protected readonly guard: MachineGuard | undefined;
    private readonly fileReader: FileReader;

    constructor(
        readonly address: string,
        protected readonly endpoint: SshEndpoint,
        protected readonly shell: RootShell,
    ) {
        this.fileReader = new FileReader(address, (paths, stage, deadline) => {
            const values = { FILES: joinLines(paths, address), LIMIT: String(MAX_FILE_BYTES) };
            return this.runScript("read-files", values, stage, deadline);
        });
    }

    get isDisconnected(): boolean {
        return this.endpoint.isLost;
    }

    keepOpen(): () => void {
        return this.endpoint.keepOpen();
    }

    abstract bindToMachine(machine: MachineIdentity): Host;

    hostKeyFingerprint(deadline: Deadline): Promise<string> {
        return this.endpoint.hostKeyFingerprint(deadline);
    }

    forgetHostKey(): void {
        this.endpoint.clearPinnedFingerprint();
    }

    async probe<S extends ProbeScope = "all">(
        paths: ProbePaths,
        deadline: Deadline,
        scope = "all" as S,
    ): Promise<ProbedFacts[S]> {
        const values = { ...directoryVariables(paths), K0S: paths.k0sPath, MARKER: MARKER_PATH, SCOPE: scope };
        const output = await this.runScript("probe", values, "probing", deadline, "the host probe failed");
        const facts = parseScopedProbe(scope, output.toString(), this.address, paths.dataDir, paths.kubeletRootDir);
        this.requireSameMachine(facts);
        return { ...facts, hostKey: await this.hostKeyFingerprint(deadline) };
    }

    async k0sStatus(paths: ProbePaths, deadline: Deadline): Promise<HostFacts["status"]> {
        return (await this.probe(paths, deadline, "status")).status;
    }

    readFile(path: string, deadline: Deadline): Promise<Buffer | undefined> {
        return this.fileReader.read(path, deadline);
    }

    async exists(path: string, deadline: Deadline): Promise<boolean> {
        const stage = `looking for ${path}`;
        const output = (await this.runScript("exists", { FILE: path }, stage, deadline)).toString();
        if (output !== "yes" && output !== "no") throw this.commandError(stage, "unexpected output");
        return output === "yes";
    }

    async openFile(path: string, deadline: Deadline): Promise<{ readonly size: number; readonly content: Readable }> {
        const stage = `reading ${path}`;
        const output = (await this.runScript("file-size", { FILE: path }, stage, deadline)).toString().trim();
        if (!/^\d+$/.test(output)) throw this.commandError(stage, "there is no such file");
        const size = Number(output);
        return { size, content: await this.shell.download(path, size, stage, deadline) };
    }

    async k0sVersion(path: string, deadline: Deadline): Promise<string | undefined> {
        const output = await this.runScript("k0s-version", { K0S: path }, "reading the k0s version", deadline);
        return output.toString().trim() || undefined;
    }

    async k0sComponents(path: string, deadline: Deadline): Promise<RawObject> {
        const variables = { K0S: path, FLAG: "--json" };
        const output = await this.runScript("k0s-version", variables, "reading the k0s version", deadline);
        return parseJsonObject(output.toString());
    }

    async sha256(path: string, deadline: Deadline): Promise<string | undefined> {
        const output = await this.runScript("sha256", { FILE: path }, `reading ${path}`, deadline);
        const checksum = output.toString().trim();
        return checksum === "absent" ? undefined : checksum;
    }

    async serviceState(role: NodeKind, deadline: Deadline): ReturnType<HostView["serviceState"]> {
        const stage = `checking ${serviceName(role)}`;
        const values = { SERVICE: serviceName(role) };
        const output = (await this.runScript("service-state", values, stage, deadline)).toString().trim();
        if (output === "absent") return undefined;
        const parts = /^(\S+) (\S+) (\d+)$/.exec(output);
        if (parts === null) throw this.commandError(stage, `unexpected output: ${output.slice(0, 80)}`);
        return { active: parts[1] ?? "", sub: parts[2] ?? "", restarts: Number(parts[3]) };
    }

    async journal(role: NodeKind, count: number, deadline: Deadline): Promise<string> {
        const values = { SERVICE: serviceName(role), LINES_WANTED: String(count) };
        return (await this.runScript("journal", values, "reading the journal", deadline)).toString();
    }

    connect(host: string, port: number, deadline: Deadline): Promise<Duplex> {
        return this.endpoint.forward(host, port, deadline);
    }

    async probePort(host: string, port: number, deadline: Deadline): Promise<"open" | "refused" | "blocked"> {
        // Connect first, so that an SSH failure is not reported as a blocked port.
        await this.endpoint.hostKeyFingerprint(deadline);
        try {
            const probeDeadline = deadline.within(PORT_PROBE_TIMEOUT_MS);
            (await this.endpoint.forward(host, port, probeDeadline, Deadline.after(TUNNEL_START_MS))).destroy();
            return "open";
        } catch (error) {
            // A lost SSH connection says nothing about the port.
            if (this.endpoint.isLost) throw error;
            return classifyForwardError(error);
        }
    }

    async listeners(deadline: Deadline): Promise<readonly Listener[]> {
        const stage = "listing the listening sockets";
        const output = await this.runScript("list-listeners", { TABLES: "/proc/net" }, stage, deadline);
        return splitOutputLines(output).map((line) => {
            const [, port, inode] = /^([0-9A-F]{4}) (\d+)$/.exec(line) ?? [];
            if (port === undefined || inode === undefined) throw this.commandError(stage, "unexpected output");
            return { port: Number.parseInt(port, 16), inode };
        });
    }

    async resolve(names: readonly string[], deadline: Deadline): Promise<ReadonlyMap<string, readonly string[]>> {
        const values = { NAMES: joinLines(names, this.address) };
        const outputLines = splitOutputLines(await this.runScript("resolve", values, "resolving names", deadline));
        // Each line is `<name> <address>`.
        const pairs = outputLines.map((line) => line.split(" "));
        const addressesByName = new Map<string, string[]>();
        for (const name of names) {
            const addresses = pairs
                .filter(([resolvedName]) => resolvedName === name)
                .map(([, address = ""]) => address)
                .filter((address) => isIP(address) !== 0);
            if (addresses.length > 0) addressesByName.set(name, addresses);
        }
        return addressesByName;
    }

    /**
     * Runs a script with `values` as shell variables. If the script changes the host, `guard` first verifies that this is
     * the expected machine. `stage` and `failureMessage` are for the error message.
     */
    protected async runScript(
        name: ScriptName,
        values: ScriptVariables,
        stage: string,
        deadline: Deadline,
        failureMessage = "failed",
    ): Promise<Buffer> {
        const activeGuard = isReadOnlyScript(name) ? undefined : this.guard;
        const outcome = await this.shell.run(name, { ...values, ...activeGuard?.scriptVariables }, stage, deadline);
        activeGuard?.throwOnMismatch(outcome, stage, this.address);
        const { exitCode, stdout, stderr } = outcome;
        if (exitCode === 0) return stdout;
        throw new CommandError({ stage, host: this.address, what: failureMessage, exitCode, evidence: stderr });
    }

    /** Compares machine IDs, because an address may lead to a clone of the machine that has the same host key. */
    private requireSameMachine({ machineId }: Pick<HostFacts, "machineId">): void {
        if (!keepsMachineId(this.machineId, machineId)) {
            throw otherMachineError("probing", this.address, `machine ${machineId}`, `machine ${this.machineId}`);
        }
        this.machineId = machineId;
    }

    protected requireShellSafePath(path: string, stage: string): void {
        if (isShellSafePath(path)) return;
        throw new InputError({
            stage,
            host: this.address,
            what: `the path ${JSON.stringify(path)} may contain only letters, digits and / . _ + @ % = -`,
        });
    }

    protected commandError(stage: string, what: string): CommandError {
        return new CommandError({ stage, host: this.address, what });
    }
}

function classifyForwardError(error: unknown): "refused" | "blocked" {
    if (!isFailure(error, UNOBSERVED) || comesFrom(error, "tunnel")) throw error;
    const message = messageOf(error);
    if (/refused/i.test(message)) return "refused";
    if (!isFailure(error, MAY_PASS)) throw error;
    return "blocked";
}
