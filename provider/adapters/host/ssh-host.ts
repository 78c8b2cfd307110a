import type { Readable } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { InputError, isDropped, messageOf, recover } from "../../basics/errors";
import { retrying } from "../../basics/retry";
import type { HostMarker } from "../../model/host";
import { HostVolumes } from "./host-volumes";
import { LOADED_KEY_FILE_PATH } from "../../model/settings/key-change";
import { SAVED_DROP_INS_PATH } from "../../model/machine/saved-drop-ins";
import { RESTORE_POINT_PATH } from "../../model/settings/restore-point";
import { MARKER_PATH } from "./probe";
import type { NodeKind } from "../../model/inputs";
import { KUBE_ROUTER_BRIDGE } from "../../model/checks/pod-network";
import type { HttpProxy } from "../../model/options/proxy";
import type { SshEndpoint } from "../ssh/endpoint";
import { backupScriptVariables, parseBackupOutput } from "./backup-script";
import {
    type BackupArchive,
    type BackupRequest,
    type CleanUpResult,
    COMMAND_LOCK_PATH,
    type CommandResult,
    type DirsToEmpty,
    type Host,
    type InstallDirs,
    type PortRule,
    type ResetResult,
    type RestoreRequest,
    type ServiceAction,
    type TokenRequest,
} from "./index";
import { parseJoinTokenId } from "./join-token";
import { MachineGuard, type MachineIdentity } from "./machine-guard";
import type { PathPermissions } from "./host-assets";
import type { ScriptVariables } from "./script-protocol";
import { isResetBlocked, type ResetReport, extractResetReport } from "./reset-report";
import type { ExpectedContent, RootShell } from "./root-shell";
import { SshHostAssets } from "./ssh-host-assets";
import { SshHostView } from "./ssh-host-view";
import {
    directoryVariables,
    joinLines,
    splitOutputLines,
    formatMode,
    serviceName,
    resetScriptVariables,
} from "./script-variables";

const SERVICE_STAGES: Readonly<Record<ServiceAction, string>> = {
    start: "starting",
    stop: "stopping",
    end: "stopping",
    restart: "restarting",
    enable: "enabling",
    disable: "disabling",
    reread: "reloading the definition of",
};

/** Milliseconds within which a `k0s install` that has lost its connection normally ends. */
const INSTALL_MS = 2000;

/** A read-only view of a host over SSH. `bindToMachine` adds write access, for one specific machine. */
export class UnboundSshHost extends SshHostView {
    bindToMachine(machine: MachineIdentity): Host {
        return new SshHost(this.address, this.endpoint, this.shell, machine);
    }
}

/**
 * A host with write access. The methods run the shell scripts in scripts/, and are documented on the `Host` interface.
 *
 * An address can move to another machine during an operation. So before every change, a MachineGuard checks the host's
 * machine ID and its marker. The guard compares the marker's `token`, a random ID from the owning resource's creation.
 */
class SshHost extends UnboundSshHost implements Host {
    readonly assets: SshHostAssets;
    readonly volumes: HostVolumes;
    protected override readonly guard: MachineGuard;

    constructor(address: string, endpoint: SshEndpoint, shell: RootShell, machine: MachineIdentity) {
        super(address, endpoint, shell);
        this.machineId = machine.machineId;
        this.guard = new MachineGuard(machine);
        const run = this.runScript.bind(this);
        this.assets = new SshHostAssets(address, run);
        this.volumes = new HostVolumes(address, run, (name, values, ...rest) =>
            shell.open(name, { ...values, ...this.guard.scriptVariables }, ...rest),
        );
    }

    async writeFile(path: string, content: string | Buffer, mode: number, deadline: Deadline): Promise<void> {
        const bytes = Buffer.from(content);
        const values = {
            FILE: path,
            MODE: formatMode(mode),
            CONTENT: bytes.toString("base64"),
            SIZE: String(bytes.length),
        };
        await this.runScript("write-file", values, `writing ${path}`, deadline);
    }

    async moveFile(from: string, to: string, deadline: Deadline): Promise<void> {
        await this.runScript("move-file", { FROM: from, FILE: to }, `replacing ${to}`, deadline);
    }

    async removeFiles(paths: readonly string[], deadline: Deadline): Promise<void> {
        const values = { FILES: joinLines(paths, this.address), EMPTY_DIRECTORY: "" };
        await this.runScript("remove-files", values, "removing files", deadline);
    }

    writeMarker(marker: HostMarker, deadline: Deadline): Promise<void> {
        const text = `${JSON.stringify(marker, undefined, 2)}\n`;
        // The guard must expect the new token from now on.
        return this.guard.withTokenChange(marker.token, () => this.writeFile(MARKER_PATH, text, 0o600, deadline));
    }

    async removeMarker(deadline: Deadline): Promise<void> {
        // The script also removes `EMPTY_DIRECTORY`, if no files remain in that directory.
        const values = {
            FILES: [RESTORE_POINT_PATH, LOADED_KEY_FILE_PATH, SAVED_DROP_INS_PATH, MARKER_PATH].join("\n"),
            EMPTY_DIRECTORY: MARKER_PATH.slice(0, MARKER_PATH.lastIndexOf("/")),
        };
        const remove = () => this.runScript("remove-files", values, `removing ${MARKER_PATH}`, deadline);
        // The empty token makes the guard expect a host without a marker.
        await this.guard.withTokenChange("", remove);
    }

    async putExecutable(path: string, content: Readable, expected: ExpectedContent, deadline: Deadline): Promise<void> {
        await this.putFile({ path, mode: 0o755, user: "0", group: "0", isNew: false }, content, expected, deadline);
    }

    /** With `isNew`, fails if the path already exists. Returns `<size> <mtime>` of the uploaded file. */
    async putFile(
        { path, mode, user, group, isNew }: PathPermissions & { readonly isNew: boolean },
        content: Readable,
        expected: ExpectedContent,
        deadline: Deadline,
    ): Promise<string> {
        const stage = `copying ${path}`;
        this.requireShellSafePath(path, stage);
        // Prevent an unhandled error if the stream fails before it is read. The later read still reports the failure.
        content.on("error", () => undefined);
        const beginOutput = await this.runScript(
            "upload-begin",
            { FILE: path },
            stage,
            deadline,
            "cannot write to the destination",
        );
        const temporaryPath = beginOutput.toString().trim();
        try {
            this.requireShellSafePath(temporaryPath, stage);
            const uploaded = await this.shell.upload(temporaryPath, content, stage, deadline, expected);
            if (expected.size !== undefined && expected.size !== uploaded.size)
                throw this.commandError(stage, `the source has ${uploaded.size} bytes, ${expected.size} were expected`);
            const values = {
                TEMPORARY: temporaryPath,
                FILE: path,
                SIZE: String(uploaded.size),
                SHA256: uploaded.sha256,
                MODE: formatMode(mode),
                OWNER: `${user}:${group}`,
                NEW: isNew ? "yes" : "",
            };
            const sizeAndMtime = await this.runScript(
                "upload-finish",
                values,
                stage,
                deadline,
                "cannot verify the file and move it into place",
            );
            return sizeAndMtime.toString().trim();
        } catch (error) {
            // If the connection is broken, the next upload removes the temporary file instead.
            await recover(this.removeFiles([temporaryPath], deadline), "any", () => undefined);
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
            ...(proxy && { PROXY_HTTP: proxy.http, PROXY_HTTPS: proxy.https, PROXY_EXCEPT: proxy.noProxy }),
        };
        await this.runScript("download", values, `downloading ${path}`, deadline);
    }

    async swapExecutable(path: string, staged: string, previous: string, deadline: Deadline): Promise<void> {
        const values = { FILE: path, STAGED: staged, PREVIOUS: previous };
        await this.runScript("swap-binary", values, `replacing ${path}`, deadline);
    }

    async restoreExecutable(path: string, pid: number, deadline: Deadline): Promise<void> {
        await this.runScript("restore-binary", { FILE: path, PROCESS: String(pid) }, `restoring ${path}`, deadline);
    }

    async createJoinToken(
        { k0sPath, dataDir, role, expirySeconds }: TokenRequest,
        deadline: Deadline,
    ): Promise<{ readonly token: string; readonly id: string }> {
        const stage = "creating a join token";
        const values = { K0S: k0sPath, DATA_DIR: dataDir, ROLE: role, EXPIRY: String(expirySeconds) };
        const token = (await this.runScript("token-create", values, stage, deadline, "k0s failed")).toString().trim();
        try {
            return { token, id: parseJoinTokenId(token) };
        } catch (error) {
            throw this.commandError(stage, messageOf(error));
        }
    }

    async invalidateJoinToken(k0sPath: string, dataDir: string, id: string, deadline: Deadline): Promise<void> {
        const values = { K0S: k0sPath, DATA_DIR: dataDir, ID: id };
        await this.runScript("token-invalidate", values, "invalidating the join token", deadline, "k0s failed");
    }

    async installService(k0sPath: string, role: NodeKind, flags: readonly string[], deadline: Deadline): Promise<void> {
        const values = { K0S: k0sPath, ROLE: role, FLAGS: joinLines(flags, this.address) };
        let wasStarted = false;
        const install = async (): Promise<void> => {
            if (wasStarted && (await this.serviceState(role, deadline)) !== undefined) return;
            wasStarted = true;
            await this.runScript("install-service", values, "installing the service", deadline, "k0s install failed");
        };
        await retrying(install, { waits: true, isSlow: true, firstPause: INSTALL_MS, deadline, mayRepeat: isDropped });
    }

    /** Returns "busy", and runs nothing, while another user-supplied command is running on the host. */
    async runCommand(
        command: string,
        deadline: Deadline,
        environment?: ScriptVariables,
    ): Promise<CommandResult | "busy"> {
        const stage = "running a command";
        const exported = environment && { ...environment, EXPORTED: Object.keys(environment).join(" ") };
        const values = { ...exported, COMMAND: command, LOCK_FILE: COMMAND_LOCK_PATH };
        const stdout = (await this.runScript("run-command", values, stage, deadline)).toString();
        return stdout === "busy" ? stdout : this.parseCommandResult(stage, stdout);
    }

    async isRebootRequired(deadline: Deadline): Promise<boolean | undefined> {
        const stage = "checking whether a reboot is required";
        const values = { FLAG_FILE: "/run/reboot-required" };
        const stdout = (await this.runScript("reboot-required", values, stage, deadline)).toString();
        if (!["yes", "no", "unknown"].includes(stdout)) throw this.commandError(stage, "unexpected output");
        return stdout === "unknown" ? undefined : stdout === "yes";
    }

    async reboot(deadline: Deadline): Promise<void> {
        await this.runScript("reboot", {}, "rebooting", deadline);
    }

    async service(action: ServiceAction, role: NodeKind, deadline: Deadline): Promise<void> {
        const values = { ACTION: action, SERVICE: serviceName(role) };
        await this.runScript("service", values, `${SERVICE_STAGES[action]} ${serviceName(role)}`, deadline);
    }

    async stopPods(
        dirs: InstallDirs,
        podUids: readonly string[],
        graceSeconds: number,
        deadline: Deadline,
    ): Promise<void> {
        const values = {
            ...directoryVariables(dirs),
            PODS: joinLines(podUids, this.address),
            GRACE: String(graceSeconds),
        };
        await this.runScript("stop-pods", values, "stopping the containers", deadline);
    }

    async releasePodAddresses(network: string, gateways: readonly string[], deadline: Deadline): Promise<void> {
        const values = {
            ALLOCATIONS: `/var/lib/cni/networks/${network}`,
            BRIDGE: KUBE_ROUTER_BRIDGE,
            GATEWAYS: joinLines(gateways, this.address),
        };
        await this.runScript("release-pod-addresses", values, "releasing the old pod addresses", deadline);
    }

    /** Returns false if the host has no iptables. */
    async rejectConnections({ ports, dataDir }: PortRule, seconds: number, deadline: Deadline): Promise<boolean> {
        const values = { PORTS: ports.join(" "), DURATION: String(seconds), DATA_DIR: dataDir };
        const stdout = await this.runScript("reject-connections", values, "testing a failover", deadline);
        return stdout.toString() === "yes";
    }

    async deletePodRoutes(cidrs: readonly string[], deadline: Deadline): Promise<void> {
        const values = { CIDRS: joinLines(cidrs, this.address) };
        await this.runScript("delete-pod-routes", values, "deleting the old pod routes", deadline);
    }

    async backUp(request: BackupRequest, deadline: Deadline): Promise<BackupArchive> {
        const values = backupScriptVariables(request, this.address);
        const stdout = await this.runScript("backup", values, "backing up", deadline, "k0s backup failed");
        return parseBackupOutput(stdout.toString()) ?? Promise.reject(this.commandError("backing up", "no archive"));
    }

    async restore({ k0sPath, dataDir, archive }: RestoreRequest, deadline: Deadline): Promise<void> {
        const values = { K0S: k0sPath, DATA_DIR: dataDir, ARCHIVE: archive };
        await this.runScript("restore", values, "restoring the backup", deadline, "k0s restore failed");
    }

    /**
     * Keeps a stopped controller from starting again: removes its service, and moves its etcd data below `preserveDir`.
     * Returns the data's new directory, or undefined if there was no data.
     */
    async fence(dataDir: string, preserveDir: string, deadline: Deadline): Promise<string | undefined> {
        const values = { DATA_DIR: dataDir, DIRECTORY: preserveDir };
        const stdout = await this.runScript("fence", values, "moving the etcd data aside", deadline);
        return stdout.toString() || undefined;
    }

    async checkReset(dirs: DirsToEmpty, deadline: Deadline): Promise<ResetReport> {
        const values = resetScriptVariables(dirs, this.address);
        const stdout = await this.runScript("check-reset", values, "checking the directories", deadline);
        return extractResetReport(stdout.toString()).report;
    }

    async reset(k0sPath: string, dirs: DirsToEmpty, deadline: Deadline): Promise<ResetResult> {
        const stage = "resetting k0s";
        const values = { K0S: k0sPath, ...resetScriptVariables(dirs, this.address) };
        const bytes = await this.runScript("reset", values, stage, deadline);
        const { report, rest } = extractResetReport(bytes.toString());
        return isResetBlocked(report) ? report : { ...report, ...this.parseCommandResult(stage, rest) };
    }

    async cleanUp(dirs: DirsToEmpty, k0sPath: string, deadline: Deadline): Promise<CleanUpResult> {
        const values = { ...resetScriptVariables(dirs, this.address), K0S: k0sPath };
        const stdout = await this.runScript("clean-up", values, "cleaning up", deadline);
        const { report, rest } = extractResetReport(stdout.toString());
        return { ...report, leftovers: splitOutputLines(Buffer.from(rest)) };
    }

    /** Parses output whose first line is an exit code. */
    private parseCommandResult(stage: string, stdout: string): CommandResult {
        const code = /^(\d+)\n/.exec(stdout)?.[1];
        if (code === undefined) throw this.commandError(stage, "unexpected output");
        return { exitCode: Number(code), output: stdout.slice(code.length + 1) };
    }
}
