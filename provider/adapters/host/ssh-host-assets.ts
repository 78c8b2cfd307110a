import type { Deadline } from "../../basics/deadline";
import { CommandError, InputError } from "../../basics/errors";
import { parseJsonObject, stringify } from "../../model/raw-object";
import {
    absentFileFacts,
    type AccountNames,
    type CriStatus,
    type DropInTrial,
    type FileFacts,
    type HostAssets,
    type HostImages,
    type PathPermissions,
    type SelinuxChange,
    type SysinfoNode,
} from "./host-assets";
import { parseSysinfo, type RejectedCheck } from "./sysinfo";
import type { SelinuxRule } from "../../model/host";
import type { NodeKind } from "../../model/inputs";
import type { RunScript } from "./script-protocol";
import { joinLines, splitOutputLines, formatMode } from "./script-variables";
import { PRESERVE_DIRECTORY } from "../../model/machine/directory-entries";

/** A line from describe-files.sh: `<kind> <mode> <user> <group> <sha256 or -> <size> <mtime>`. */
const FILE_FACTS_PATTERN = /^(file|directory|other) ([0-7]{1,5}) (\S+) (\S+) ([0-9a-f]{64}|-) (\d+ \d+)$/;
/** A row of `ctr plugins list`: `<type> <ID> <platforms> <status>`. It is the same in containerd 1 and 2. */
const LOADED_CRI_PATTERN = /^io\.containerd\.grpc\.v1 +cri +\S+ +ok *$/m;
const NUMERIC_ID = /^\d+$/;

/** Manages the files, SELinux labels and services that a node needs besides k0s, by running scripts over SSH. */
export class SshHostAssets implements HostAssets {
    constructor(
        private readonly address: string,
        private readonly run: RunScript,
    ) {}

    async statFiles(paths: readonly string[], deadline: Deadline): Promise<readonly FileFacts[]> {
        if (paths.length === 0) return [];
        const stage = "checking files";
        const output = await this.run("describe-files", { FILES: this.toScriptList(paths) }, stage, deadline);
        const factLines = splitOutputLines(output);
        if (factLines.length !== paths.length) throw this.commandError(stage, `${factLines.length} answers`);
        return paths.map((path, index) => this.parseFileFacts(stage, path, factLines[index] ?? ""));
    }

    async listFiles(directory: string, deadline: Deadline): Promise<readonly string[]> {
        const output = await this.run("list-files", { DIRECTORY: directory }, `listing ${directory}`, deadline);
        return splitOutputLines(output);
    }

    async listFileTimes(directory: string, deadline: Deadline): Promise<ReadonlyMap<string, number>> {
        const output = await this.run(
            "list-files",
            { DIRECTORY: directory, TIMES: "yes" },
            `listing ${directory}`,
            deadline,
        );
        const lines = output.toString().matchAll(/^(\d{1,11}) (\/.*)$/gm);
        return new Map(lines.map(([, time, path = ""]) => [path, Number(time)]));
    }

    async listTrees(directory: string, pattern: string, deadline: Deadline): Promise<readonly string[]> {
        const values = { DIRECTORY: directory, TREES: pattern };
        return splitOutputLines(await this.run("list-files", values, `listing ${directory}`, deadline));
    }

    /** `bundles` are the paths of image archives, which k0s imports into containerd. */
    async listImages(k0sPath: string, bundles: readonly string[], deadline: Deadline): Promise<HostImages> {
        const values = { K0S: k0sPath, FILES: this.toScriptList(bundles) };
        const output = splitOutputLines(await this.run("list-images", values, "listing images", deadline));
        // The script prints each bundle's modification time, one per line, then the rows of `ctr images list`.
        const rows = output.slice(bundles.length);
        const bundleTimesPerImage = rows.map(parseBundleMtimes);
        return {
            names: rows.map((row) => row.replace(/\s.*/, "")),
            importedBundles: bundles.filter((path, index) =>
                bundleTimesPerImage.some((times) => times.get(path) === Number(output[index])),
            ),
        };
    }

    async criStatus(k0sPath: string, deadline: Deadline): Promise<CriStatus> {
        const output = await this.run("list-plugins", { K0S: k0sPath }, "listing containerd's plugins", deadline);
        if (output.toString().trim() === "") return "unreachable";
        return LOADED_CRI_PATTERN.test(output.toString()) ? "loaded" : "failed";
    }

    async makeDirectories(directories: readonly Pick<FileFacts, "path" | "mode">[], deadline: Deadline): Promise<void> {
        if (directories.length === 0) return;
        const directoryLines = directories.map(({ path, mode }) => `${formatMode(mode)} ${path}`);
        await this.run(
            "make-directories",
            { DIRECTORIES: this.toScriptList(directoryLines) },
            "making directories",
            deadline,
        );
    }

    async setOwnerAndMode(files: readonly PathPermissions[], deadline: Deadline): Promise<void> {
        if (files.length === 0) return;
        const ownerLines = files.map(({ path, mode, user, group }) => `${formatMode(mode)} ${user}:${group} ${path}`);
        await this.run("own-files", { OWNERS: this.toScriptList(ownerLines) }, "setting file owners", deadline);
    }

    async findUnknownAccounts({ users, groups }: AccountNames, deadline: Deadline): Promise<AccountNames> {
        const values = {
            USER_NAMES: this.toScriptList(withoutNumericIds(users)),
            GROUP_NAMES: this.toScriptList(withoutNumericIds(groups)),
        };
        const output = splitOutputLines(
            await this.run("unknown-names", values, "resolving users and groups", deadline),
        );
        const namesWithPrefix = (kind: string): string[] =>
            output.filter((line) => line.startsWith(kind)).map((line) => line.slice(kind.length));
        return { users: namesWithPrefix("user "), groups: namesWithPrefix("group ") };
    }

    async findDropInError(
        { containerd, configVersion, content }: DropInTrial,
        deadline: Deadline,
    ): Promise<{ readonly line?: number } | undefined> {
        const values = {
            CONTAINERD: containerd,
            VERSION: String(configVersion),
            CONTENT: Buffer.from(content).toString("base64"),
        };
        const output = await this.run("check-drop-in", values, "checking containerd drop-ins", deadline);
        const line = /^rejected (\d*)$/m.exec(output.toString())?.[1];
        if (line === undefined) return undefined;
        return line === "" ? {} : { line: Number(line) };
    }

    async findRejectedChecks(k0s: string, node: SysinfoNode, deadline: Deadline): Promise<readonly RejectedCheck[]> {
        const stage = "running `k0s sysinfo`";
        const roles = { CONTROLLER: String(node.isController), WORKER: String(node.isWorker) };
        const output = (
            await this.run("sysinfo", { K0S: k0s, ...roles, DATA_DIR: node.dataDir }, stage, deadline)
        ).toString();
        const rejected = parseSysinfo(output);
        if (rejected !== undefined) return rejected;
        throw this.commandError(
            stage,
            `\`${k0s} sysinfo\` reached no verdict (${/exit \d+(?=\n$)/.exec(output)?.[0] ?? "no output"})`,
        );
    }

    async findFlagError(
        k0sPath: string,
        role: NodeKind,
        flags: readonly string[],
        deadline: Deadline,
    ): Promise<string | undefined> {
        const values = { K0S: k0sPath, ROLE: role, FLAGS: this.toScriptList(flags) };
        const [error] = splitOutputLines(await this.run("check-flags", values, "checking the flags", deadline));
        return error?.replace(/^Error: /, "");
    }

    /** Removes the files, then the directories that are empty. Returns the files that could not be removed. */
    async remove(
        files: readonly string[],
        directories: readonly string[],
        deadline: Deadline,
    ): Promise<readonly string[]> {
        const values = { FILES: this.toScriptList(files), DIRECTORIES: this.toScriptList(directories) };
        return splitOutputLines(await this.run("remove-material", values, "removing files", deadline));
    }

    async keepCopies(files: readonly string[], deadline: Deadline): Promise<string> {
        const values = { FILES: this.toScriptList(files), PRESERVE_DIR: PRESERVE_DIRECTORY };
        return (await this.run("keep-copies", values, "preserving files", deadline)).toString();
    }

    async moveTree(
        from: string,
        directory: string,
        obsoleteFiles: readonly string[],
        deadline: Deadline,
    ): Promise<void> {
        const values = { FROM: from, DIRECTORY: directory, FILES: this.toScriptList(obsoleteFiles) };
        await this.run("move-tree", values, `updating ${directory}`, deadline);
    }

    async selinuxRules(deadline: Deadline): Promise<readonly SelinuxRule[]> {
        const stage = "reading SELinux labels";
        return splitOutputLines(await this.run("selinux-rules", {}, stage, deadline)).map((line) => {
            const [type = "", ...pattern] = line.split(" ");
            return { type, pattern: pattern.join(" ") };
        });
    }

    /** Changes the file context rules, then runs `restorecon`. Returns any error output of `restorecon`. */
    async labelSelinux(
        { add = [], delete: deletedPatterns = [], relabel }: SelinuxChange,
        deadline: Deadline,
    ): Promise<string> {
        // These lines are input for `semanage import`. `-f a` means all file types.
        const changes = [
            ...deletedPatterns.map((pattern) => `fcontext -d -f a '${this.requireNoQuote(pattern)}'`),
            ...add.map(({ type, pattern }) => `fcontext -a -f a -t ${type} '${this.requireNoQuote(pattern)}'`),
        ];
        const values = { CHANGES: this.toScriptList(changes), PATHS: this.toScriptList(relabel) };
        return (await this.run("selinux-label", values, "labelling files", deadline)).toString().trim();
    }

    async findUnitFiles(binary: string, deadline: Deadline): Promise<readonly string[]> {
        const stage = `looking for the service of ${binary}`;
        return splitOutputLines(await this.run("find-units", { PROGRAM: binary }, stage, deadline));
    }

    /** The field's name is that of the HTTP API which this command has replaced. */
    async isDefragmenting(binary: string, deadline: Deadline): Promise<boolean> {
        const stage = `running ${binary} status`;
        const output = (await this.run("maintenance-status", { PROGRAM: binary }, stage, deadline)).toString();
        const [, value] = /"defragInProgress"\s*:\s*(true|false)/i.exec(output) ?? [];
        if (value === undefined && output !== "") throw this.commandError(stage, "its status has no DefragInProgress");
        return value === "true";
    }

    /**
     * "up" enables and restarts the systemd unit. "down" disables and stops the unit. "forget" makes systemd drop a
     * unit whose file has been deleted.
     */
    async controlUnit(action: "up" | "down" | "forget", name: string, deadline: Deadline): Promise<void> {
        await this.run("unit", { ACTION: action, UNIT: name }, `${name}: ${action}`, deadline);
    }

    private parseFileFacts(stage: string, path: string, line: string): FileFacts {
        if (line === "absent") return absentFileFacts(path);
        const parts = FILE_FACTS_PATTERN.exec(line);
        if (parts === null) throw this.commandError(stage, `unexpected output: ${line.slice(0, 80)}`);
        const [, kind, mode = "0", user = "", group = "", checksum, sizeAndMtime] = parts;
        return {
            path,
            kind: kind as FileFacts["kind"],
            mode: parseInt(mode, 8),
            user,
            group,
            ...(checksum === "-" ? { sha256: undefined } : { sha256: checksum, sizeAndMtime }),
        };
    }

    private toScriptList(items: readonly string[]): string {
        return joinLines(items, this.address);
    }

    private requireNoQuote(pattern: string): string {
        if (!pattern.includes("'")) return pattern;
        throw new InputError({ stage: "preparing a command", host: this.address, what: `a quote in ${pattern}` });
    }

    private commandError(stage: string, what: string): CommandError {
        return new CommandError({ stage, host: this.address, what });
    }
}

function withoutNumericIds(names: readonly string[]): string[] {
    return names.filter((name) => !NUMERIC_ID.test(name));
}

/**
 * k0s labels each imported image with the bundles that the image came from. Reads that label from a row of `ctr images
 * list`, and maps each bundle's path to its modification time in Unix seconds.
 */
function parseBundleMtimes(row: string): ReadonlyMap<string, number> {
    const [, label = "{}"] = /io\.k0sproject\.ocibundle-paths=(\{.*?"\})/.exec(row) ?? [];
    const times = Object.entries(parseJsonObject(label));
    return new Map(times.map(([path, time]) => [path, Math.floor(Date.parse(stringify(time)) / 1000)]));
}
