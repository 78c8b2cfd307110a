/** Simulates the provider's scripts that read, write, upload and download files, and the script that runs hooks. */
import { sha256Hex } from "../model/checksum";
import type { SimHost } from "../model/host";
import { versionOfBinary } from "../model/k0s-binary";
import { type FileSystem, parentOf } from "../model/file-system";
import { type ScriptHandler, ScriptFailure } from "./handler";

const UPLOAD_PREFIX = ".pulumi-mke-upload-";

export const readFiles: ScriptHandler = ({ files }, values) => {
    const limit = Number(values.get("LIMIT"));
    const results = values.lines("FILES").map((path) => {
        if (!files.exists(path)) return "absent";
        const content = files.read(path);
        if (content === undefined) return `failed ${path} is not a regular file`;
        if (content.length > limit) return `failed ${path} has ${content.length} bytes; at most ${limit} are read`;
        return `file ${content.length} ${content.toString("base64")}`;
    });
    return `${results.join("\n")}\n`;
};

export const writeFile: ScriptHandler = (host, values) => {
    const path = values.get("FILE");
    rejectDirectory(host, path);
    const content = Buffer.from(values.get("CONTENT"), "base64");
    if (content.length !== Number(values.get("SIZE"))) throw new ScriptFailure(`writing ${path} failed`);
    host.files.write(path, content, parseInt(values.get("MODE"), 8));
    return "";
};

export const moveFile: ScriptHandler = (host, values) => {
    const [from, to] = [values.get("FROM"), values.get("FILE")];
    rejectDirectory(host, to);
    const content = host.files.read(from);
    if (content === undefined) throw new ScriptFailure(`mv: cannot stat '${from}': No such file or directory`);
    host.files.write(to, content, host.files.isExecutable(from) ? 0o755 : 0o600);
    host.files.remove(from);
    return "";
};

export const removeFiles: ScriptHandler = (host, values) => {
    for (const path of values.lines("FILES")) {
        rejectDirectory(host, path);
        host.files.remove(path);
    }
    const directory = values.get("EMPTY_DIRECTORY");
    if (directory !== "") host.files.rmdirIfEmpty(directory);
    return "";
};

export const exists: ScriptHandler = ({ files }, values) => (files.exists(values.get("FILE")) ? "yes" : "no");

export const fileSize: ScriptHandler = ({ files }, values) => {
    const path = values.get("FILE");
    if (files.isDirectory(path)) throw new ScriptFailure(`${path} is not a regular file`);
    const content = files.read(path);
    return content === undefined ? "absent" : String(content.length);
};

export const sha256: ScriptHandler = ({ files }, values) => {
    const content = files.read(values.get("FILE"));
    return content === undefined ? "absent" : `${sha256Hex(content)}\n`;
};

/** Creates an empty temporary file and prints its path. The provider streams the content into that file. */
export const uploadBegin: ScriptHandler = (host, values) => {
    const path = values.get("FILE");
    rejectDirectory(host, path);
    const partial = `${parentOf(path)}/.pulumi-mke-partial`;
    const directory = host.files.isDirectory(partial) ? partial : parentOf(path);
    for (const parent of [parentOf(path), directory]) removeUploads(host.files, parent);
    const temporary = `${directory}/${UPLOAD_PREFIX}${host.world.random.word(6)}`;
    host.files.write(temporary, "", 0o600);
    return temporary;
};

export function removeUploads(files: FileSystem, directory: string): void {
    for (const name of files.list(directory)) if (name.startsWith(UPLOAD_PREFIX)) files.remove(`${directory}/${name}`);
}

/** Verifies the temporary file of an upload and moves it to its destination. */
export const uploadFinish: ScriptHandler = (host, values) => {
    const temporary = values.get("TEMPORARY");
    const content = host.files.read(temporary) ?? Buffer.alloc(0);
    host.files.remove(temporary);
    if (content.length !== Number(values.get("SIZE"))) {
        throw new ScriptFailure(`${content.length} of ${values.get("SIZE")} bytes arrived`);
    }
    if (sha256Hex(content) !== values.get("SHA256")) {
        throw new ScriptFailure(`sha256 of the upload is ${sha256Hex(content)}, not ${values.get("SHA256")}`);
    }
    const path = values.get("FILE");
    if (values.get("NEW") === "yes" && host.files.exists(path))
        throw new ScriptFailure(`${path} was created by another process during the upload`);
    const [user = "", group = ""] = values.get("OWNER").split(":");
    if ([user, group].some((name) => name !== "0" && !host.users.has(name))) {
        throw new ScriptFailure(`chown: invalid user: '${values.get("OWNER")}'`);
    }
    const mode = parseInt(values.get("MODE"), 8);
    host.files.write(path, content, mode);
    if (user !== "0") host.files.setOwner(path, { user, group, mode });
    return host.files.sizeAndMtime(path);
};

export const download: ScriptHandler = (host, values) => {
    const path = values.get("FILE");
    rejectDirectory(host, path);
    const content = host.world.downloads.get(values.get("URL"));
    if (content === undefined) throw new ScriptFailure("curl: (22) The requested URL returned error: 404", 22);
    const expected = values.get("SHA256");
    if (expected !== "" && sha256Hex(content) !== expected) {
        throw new ScriptFailure(`sha256 of the download is ${sha256Hex(content)}, not ${expected}`);
    }
    host.files.write(path, content, 0o755);
    return "";
};

/**
 * Runs a user's hook command, and prints its exit code and output, or `busy` while an earlier command is still running.
 * Supports only the commands that tests use: `echo`, a single `touch`, `exit`, `sleep`, and `iptables -I` or `-D` for a
 * port.
 */
export const runCommand: ScriptHandler = (host, values) => {
    const { files, world } = host;
    if (world.clock.now < host.commandRunsUntil) return "busy";
    const [command, ...rest] = values.get("COMMAND").split(" ");
    const text = rest.join(" ");
    if (command === "exit") return `${text}\nit failed\n`;
    if (command === "sleep") {
        host.commandRunsUntil = world.clock.now + Number(text);
        return world.clock.wait(Number(text)).then(() => "0\n\n");
    }
    if (command === "iptables" && (rest[0] === "-I" || rest[0] === "-D")) {
        const port = Number(rest[rest.indexOf("--dport") + 1]);
        host.rejectedPorts = [
            ...host.rejectedPorts.filter((other) => other !== port),
            ...(rest[0] === "-I" ? [port] : []),
        ];
    }
    if (command === "touch") files.write(text, files.read(text) ?? "", 0o644);
    return `0\n${command === "echo" ? text : ""}\n`;
};

export const swapBinary: ScriptHandler = ({ files }, values) => {
    const [path, staged, previous] = [values.get("FILE"), values.get("STAGED"), values.get("PREVIOUS")];
    const content = files.read(staged);
    if (content === undefined) throw new ScriptFailure(`${staged} is missing or not executable`);
    if (!files.exists(previous)) files.write(previous, files.read(path) ?? "", 0o755);
    files.write(path, content, 0o755);
    files.remove(staged);
    return "";
};

export const k0sVersion: ScriptHandler = ({ files }, values) => {
    const path = values.get("K0S");
    const version = files.isExecutable(path) ? versionOfBinary(files.read(path)) : undefined;
    return version === undefined ? "" : `${version}\n`;
};

function rejectDirectory({ files }: SimHost, path: string): void {
    if (files.isDirectory(path)) throw new ScriptFailure(`${path} is a directory`);
}
