import type { Readable } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { InputError, messageOf } from "../../basics/errors";
import type { HostMarker } from "../../model/host";
import { MARKER_PATH } from "./probe";
import type { NodeKind } from "../../model/inputs";
import { ROUTER_BRIDGE } from "../../model/pod-network";
import type { HttpProxy } from "../../model/proxy";
import type { SshEndpoint } from "../ssh/endpoint";
import { backupValues, parseBackupOutput } from "./backup-answer";
import {
    type BackupArchive,
    type BackupRequest,
    type CleanUpResult,
    COMMAND_LOCK,
    type CommandResult,
    type DirsToEmpty,
    type ExpectedContent,
    type Host,
    type PortRule,
    type ResetResult,
    type RestoreRequest,
    type ServiceAction,
    type TokenRequest,
} from "./index";
import { joinTokenId } from "./join-token";
import { MachineGuard, type MachineIdentity } from "./machine";
import type { OwnedPath } from "./material";
import type { ScriptName, ScriptVariables } from "./program";
import { isBlocked, type ResetReport, splitReport } from "./reset-report";
import type { RootShell } from "./root-shell";
import { SshMaterial } from "./ssh-material";
import { SshView } from "./ssh-view";
import { lines, linesOf, octal, serviceName, valuesToEmpty } from "./values";

/** A read-only view of a host over SSH. `onMachine` adds write access, for one specific machine. */
export class UnboundSshHost extends SshView {
    onMachine(machine: MachineIdentity): Host {
        return new SshHost(this.address, this.endpoint, this.shell, machine);
    }
}

/**
 * A host with write access. Before every change, a MachineGuard verifies that the address still leads to the expected
 * machine, by its machine ID and its marker (the file that records which resource owns the node).
 */
class SshHost extends SshView implements Host {
    readonly material: SshMaterial;
    private readonly guard: MachineGuard;

    constructor(address: string, endpoint: SshEndpoint, shell: RootShell, machine: MachineIdentity) {
        super(address, endpoint, shell);
        this.machineId = machine.machineId;
        this.guard = new MachineGuard(machine);
        this.material = new SshMaterial(address, (...request) => this.change(...request));
    }

    onMachine(machine: MachineIdentity): Host {
        return new SshHost(this.address, this.endpoint, this.shell, machine);
    }

    async writeFile(path: string, content: string | Buffer, mode: number, deadline: Deadline): Promise<void> {
        const bytes = Buffer.from(content);
        const values = {
            FILE: path,
            MODE: octal(mode),
            CONTENT: bytes.toString("base64"),
            SIZE: String(bytes.length),
        };
        await this.change("write-file", values, `writing ${path}`, "failed", deadline);
    }

    async moveFile(from: string, to: string, deadline: Deadline): Promise<void> {
        await this.change("move-file", { FROM: from, FILE: to }, `replacing ${to}`, "failed", deadline);
    }

    async removeFiles(paths: readonly string[], deadline: Deadline): Promise<void> {
        const values = { FILES: lines(paths, this.address), EMPTY_DIRECTORY: "" };
        await this.change("remove-files", values, "removing files", "failed", deadline);
    }

    writeMarker(marker: HostMarker, deadline: Deadline): Promise<void> {
        const text = `${JSON.stringify(marker, undefined, 2)}\n`;
        return this.guard.withTokenChange(marker.token, () => this.writeFile(MARKER_PATH, text, 0o600, deadline));
    }

    async removeMarker(deadline: Deadline): Promise<void> {
        const values = { FILES: MARKER_PATH, EMPTY_DIRECTORY: MARKER_PATH.slice(0, MARKER_PATH.lastIndexOf("/")) };
        const remove = () => this.change("remove-files", values, "removing the marker", "failed", deadline);
        await this.guard.withTokenChange("", remove);
    }

    async putExecutable(path: string, content: Readable, expected: ExpectedContent, deadline: Deadline): Promise<void> {
        await this.putFile({ path, mode: 0o755, user: "0", group: "0", isNew: false }, content, expected, deadline);
    }

    async putFile(
        { path, mode, user, group, isNew }: OwnedPath & { readonly isNew: boolean },
        content: Readable,
        expected: ExpectedContent,
        deadline: Deadline,
    ): Promise<string> {
        const stage = `copying ${path}`;
        this.requirePlain(path, stage);
        // Prevent an unhandled error if the stream fails before it is read. The later read still reports the failure.
        content.on("error", () => undefined);
        const begin = await this.change(
            "upload-begin",
            { FILE: path },
            stage,
            "cannot write to the destination",
            deadline,
        );
        const temporary = begin.toString().trim();
        try {
            this.requirePlain(temporary, stage);
            const sent = await this.shell.take(temporary, content, stage, deadline, expected.size);
            this.checkSent(stage, sent, expected);
            const values = {
                ...{ TEMPORARY: temporary, FILE: path, SIZE: String(sent.size), SHA256: sent.sha256 },
                ...{ MODE: octal(mode), OWNER: `${user}:${group}`, NEW: isNew ? "yes" : "" },
            };
            const written = await this.change(
                "upload-finish",
                values,
                stage,
                "cannot move the file into place",
                deadline,
            );
            return written.toString().trim();
        } catch (error) {
            // If the connection is broken, the next upload removes the temporary file instead.
            await this.removeFiles([temporary], deadline).catch(() => undefined);
            throw error;
        }
    }

    async downloadExecutable(
        url: string,
        path: string,
        sha256: string | undefined,
        deadline: Deadline,
        proxy?: HttpProxy,
    ): Promise<void> {
        if (/[\n\r]/.test(url)) throw new InputError({ stage: "downloading", what: "the URL contains a line break" });
        const values = {
            URL: url,
            FILE: path,
            SHA256: sha256?.toLowerCase() ?? "",
            ...(proxy && { PROXY_HTTP: proxy.http, PROXY_HTTPS: proxy.https, PROXY_EXCEPT: proxy.except }),
        };
        await this.change("download", values, `downloading ${path}`, "failed", deadline);
    }

    async swapExecutable(path: string, staged: string, previous: string, deadline: Deadline): Promise<void> {
        const values = { FILE: path, STAGED: staged, PREVIOUS: previous };
        await this.change("swap-binary", values, `replacing ${path}`, "failed", deadline);
    }

    async createJoinToken(
        { k0sPath, dataDir, role, expirySeconds }: TokenRequest,
        deadline: Deadline,
    ): Promise<{ readonly token: string; readonly id: string }> {
        const stage = "creating a join token";
        const values = { K0S: k0sPath, DATA_DIR: dataDir, ROLE: role, EXPIRY: String(expirySeconds) };
        const token = (await this.change("token-create", values, stage, "k0s failed", deadline)).toString().trim();
        try {
            return { token, id: joinTokenId(token) };
        } catch (error) {
            throw this.unexpected(stage, messageOf(error));
        }
    }

    async invalidateJoinToken(k0sPath: string, dataDir: string, id: string, deadline: Deadline): Promise<void> {
        const values = { K0S: k0sPath, DATA_DIR: dataDir, ID: id };
        await this.change("token-invalidate", values, "invalidating the join token", "k0s failed", deadline);
    }

    async installService(k0sPath: string, role: NodeKind, flags: readonly string[], deadline: Deadline): Promise<void> {
        const values = { K0S: k0sPath, ROLE: role, FLAGS: lines(flags, this.address) };
        await this.change("install-service", values, "installing the service", "k0s install failed", deadline);
    }

    async runCommand(command: string, deadline: Deadline): Promise<CommandResult | "busy"> {
        const stage = "running a command";
        const answer = (
            await this.change("run-command", { COMMAND: command, LOCK_FILE: COMMAND_LOCK }, stage, "failed", deadline)
        ).toString();
        return answer === "busy" ? answer : this.exitAndOutput(stage, answer);
    }

    async isRebootRequired(deadline: Deadline): Promise<boolean | undefined> {
        const stage = "checking whether a reboot is required";
        const values = { FLAG_FILE: "/run/reboot-required" };
        const answer = (await this.change("reboot-required", values, stage, "failed", deadline)).toString();
        if (!["yes", "no", "unknown"].includes(answer)) throw this.unexpected(stage, "unexpected output");
        return answer === "unknown" ? undefined : answer === "yes";
    }

    async reboot(deadline: Deadline): Promise<void> {
        await this.change("reboot", {}, "rebooting", "failed", deadline);
    }

    async service(action: ServiceAction, role: NodeKind, deadline: Deadline): Promise<void> {
        const values = { ACTION: action, SERVICE: serviceName(role) };
        await this.change("service", values, `${serviceName(role)}: ${action}`, "failed", deadline);
    }

    async releasePodAddresses(network: string, gateways: readonly string[], deadline: Deadline): Promise<void> {
        const values = {
            ALLOCATIONS: `/var/lib/cni/networks/${network}`,
            BRIDGE: ROUTER_BRIDGE,
            GATEWAYS: lines(gateways, this.address),
        };
        await this.change("release-pod-addresses", values, "releasing the old pod addresses", "failed", deadline);
    }

    async rejectConnections({ ports, dataDir }: PortRule, seconds: number, deadline: Deadline): Promise<boolean> {
        const values = { PORTS: ports.join(" "), DURATION: String(seconds), DATA_DIR: dataDir };
        return (
            (await this.change("reject-connections", values, "testing a failover", "failed", deadline)).toString() ===
            "yes"
        );
    }

    async deletePodRoutes(cidrs: readonly string[], deadline: Deadline): Promise<void> {
        const values = { CIDRS: lines(cidrs, this.address) };
        await this.change("delete-pod-routes", values, "deleting the old pod routes", "failed", deadline);
    }

    async backUp(request: BackupRequest, deadline: Deadline): Promise<BackupArchive> {
        const values = backupValues(request, this.address);
        const answer = await this.change("backup", values, "backing up", "k0s backup failed", deadline);
        return parseBackupOutput(answer.toString()) ?? Promise.reject(this.unexpected("backing up", "no archive"));
    }

    async restore({ k0sPath, dataDir, archive }: RestoreRequest, deadline: Deadline): Promise<void> {
        const values = { K0S: k0sPath, DATA_DIR: dataDir, ARCHIVE: archive };
        await this.change("restore", values, "restoring the backup", "k0s restore failed", deadline);
    }

    async fence(dataDir: string, keepIn: string, deadline: Deadline): Promise<string | undefined> {
        const values = { DATA_DIR: dataDir, DIRECTORY: keepIn };
        return (
            (await this.change("fence", values, "moving the etcd data aside", "failed", deadline)).toString() ||
            undefined
        );
    }

    async checkReset(dirs: DirsToEmpty, deadline: Deadline): Promise<ResetReport> {
        const values = valuesToEmpty(dirs, this.address);
        const answer = await this.change("check-reset", values, "checking the directories", "failed", deadline);
        return splitReport(answer.toString()).report;
    }

    async reset(k0sPath: string, dirs: DirsToEmpty, deadline: Deadline): Promise<ResetResult> {
        const stage = "resetting k0s";
        const values = { K0S: k0sPath, ...valuesToEmpty(dirs, this.address) };
        const bytes = await this.change("reset", values, stage, "failed", deadline);
        const { report, rest } = splitReport(bytes.toString());
        return isBlocked(report) ? report : { ...report, ...this.exitAndOutput(stage, rest) };
    }

    async cleanUp(dirs: DirsToEmpty, k0sPath: string, deadline: Deadline): Promise<CleanUpResult> {
        const values = { ...valuesToEmpty(dirs, this.address), K0S: k0sPath };
        const answer = await this.change("clean-up", values, "cleaning up", "failed", deadline);
        const { report, rest } = splitReport(answer.toString());
        return { ...report, left: linesOf(Buffer.from(rest)) };
    }

    /** Parses output whose first line is an exit code. */
    private exitAndOutput(stage: string, answer: string): { readonly exitCode: number; readonly output: string } {
        const code = /^(\d+)\n/.exec(answer)?.[1];
        if (code === undefined) throw this.unexpected(stage, "unexpected output");
        return { exitCode: Number(code), output: answer.slice(code.length + 1) };
    }

    private checkSent(stage: string, sent: { size: number; sha256: string }, expected: ExpectedContent): void {
        if (expected.size !== undefined && expected.size !== sent.size) {
            throw this.unexpected(stage, `the source has ${sent.size} bytes, ${expected.size} were expected`);
        }
        if (expected.sha256 !== undefined && expected.sha256.toLowerCase() !== sent.sha256) {
            throw this.unexpected(stage, `sha256 of the source is ${sent.sha256}, not ${expected.sha256}`);
        }
    }

    private change(
        name: ScriptName,
        values: ScriptVariables,
        stage: string,
        failure: string,
        deadline: Deadline,
    ): Promise<Buffer> {
        return this.runOn(this.guard, name, values, stage, failure, deadline);
    }
}
