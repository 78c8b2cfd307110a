/** Simulates the provider's scripts that read, write, upload and download files. */
import { sha256Hex } from "../model/checksum";
import { type FileSystem, parentOf } from "../model/file-system";
import { componentsOfBinary, versionOfBinary } from "../model/k0s-binary";
import { ScriptFailure, type ScriptHandlers } from "./handler";

const UPLOAD_PREFIX = ".pulumi-mke-upload-";

export const FILE_SCRIPTS = {
    "read-files"({ files }, args) {
        const limit = Number(args.get("LIMIT"));
        return args.lines("FILES").map((path) => {
            if (!files.exists(path)) return "absent";
            const content = files.read(path);
            // An empty service stands for a masked one, which is a link to /dev/null.
            const isMask = path.endsWith(".service") && content?.length === 0;
            if (content === undefined || isMask) return `failed ${path} is not a regular file`;
            if (content.length > limit) return `failed ${path} has ${content.length} bytes; at most ${limit} are read`;
            return `file ${content.length} ${content.toString("base64")}`;
        });
    },

    "write-file"({ files }, args): undefined {
        const path = rejectDirectory(files, args.get("FILE"));
        const content = Buffer.from(args.get("CONTENT"), "base64");
        if (content.length !== Number(args.get("SIZE"))) throw new ScriptFailure(`writing ${path} failed`);
        files.write(path, content, parseInt(args.get("MODE"), 8));
    },

    "move-file"({ files }, args): undefined {
        const source = args.get("FROM");
        const destination = rejectDirectory(files, args.get("FILE"));
        if (!files.isFile(source)) throw new ScriptFailure(`mv: cannot stat '${source}': No such file or directory`);
        if (!files.isDirectory(parentOf(destination))) throw new ScriptFailure(`mv: cannot move to '${destination}'`);
        files.rename(source, destination);
    },

    "move-tree"({ files }, args): undefined {
        const [from, directory] = [args.get("FROM"), args.get("DIRECTORY")];
        for (const path of filesBelow(files, from)) files.rename(path, directory + path.slice(from.length));
        for (const path of args.lines("FILES")) {
            files.remove(path);
            files.rmdirIfEmpty(parentOf(path));
        }
        const prefix = from.replace(/[^-]*$/, "");
        for (const path of pathsIn(files, parentOf(from))) if (path.startsWith(prefix)) files.removeTree(path);
    },

    "keep-copies"({ files }, args) {
        const directory = `${args.get("PRESERVE_DIR")}/${files.list(args.get("PRESERVE_DIR")).length + 1}`;
        for (const path of args.lines("FILES")) files.write(directory + path, files.read(path) ?? "", files.mode(path));
        return directory;
    },

    "remove-files"({ files }, args): undefined {
        for (const path of args.lines("FILES")) files.remove(rejectDirectory(files, path));
        files.rmdirIfEmpty(args.get("EMPTY_DIRECTORY"));
    },

    exists: ({ files }, args) => (files.exists(args.get("FILE")) ? "yes" : "no"),

    "file-size"({ files }, args) {
        const path = args.get("FILE");
        if (files.isDirectory(path)) throw new ScriptFailure(`${path} is not a regular file`);
        return String(files.read(path)?.length ?? "absent");
    },

    sha256({ files }, args) {
        const content = files.read(args.get("FILE"));
        return content === undefined ? "absent" : [sha256Hex(content)];
    },

    /** Creates an empty temporary file and prints its path. The provider streams the content into that file. */
    "upload-begin"({ files, world }, args) {
        const parent = parentOf(rejectDirectory(files, args.get("FILE")));
        const stagingDirectory = `${parent}/.pulumi-mke-partial`;
        removeUploads(files, parent);
        removeUploads(files, stagingDirectory);
        const directory = files.isDirectory(stagingDirectory) ? stagingDirectory : parent;
        const temporaryPath = `${directory}/${UPLOAD_PREFIX}${world.random.word(6)}`;
        files.write(temporaryPath, "", 0o600);
        return temporaryPath;
    },

    /** Verifies the temporary file of an upload and moves that file to its destination. */
    "upload-finish"({ files, users }, args) {
        const content = files.read(args.get("TEMPORARY")) ?? Buffer.alloc(0);
        files.remove(args.get("TEMPORARY"));
        if (content.length !== Number(args.get("SIZE")))
            throw new ScriptFailure(`${content.length} of ${args.get("SIZE")} bytes arrived`);
        if (sha256Hex(content) !== args.get("SHA256"))
            throw new ScriptFailure(`sha256 of the upload is ${sha256Hex(content)}, not ${args.get("SHA256")}`);
        const path = args.get("FILE");
        if (args.get("NEW") === "yes" && files.exists(path))
            throw new ScriptFailure(`${path} was created by another process during the upload`);
        const rootId = "0";
        const [user = "", group = ""] = args.get("OWNER").split(":");
        if ([user, group].some((name) => name !== rootId && !users.has(name)))
            throw new ScriptFailure(`chown: invalid user: '${args.get("OWNER")}'`);
        const mode = parseInt(args.get("MODE"), 8);
        files.write(path, content, mode);
        if (user !== rootId) files.setOwner(path, { user, group, mode });
        return files.sizeAndMtime(path);
    },

    download({ files, world }, args): undefined {
        const path = rejectDirectory(files, args.get("FILE"));
        const content = world.downloads.get(args.get("URL"));
        if (content === undefined) throw new ScriptFailure("curl: (22) The requested URL returned error: 404", 22);
        const expected = args.get("SHA256");
        if (expected !== "" && sha256Hex(content) !== expected)
            throw new ScriptFailure(`sha256 of the download is ${sha256Hex(content)}, not ${expected}`);
        files.write(path, content, 0o755);
    },

    /** Replaces the binary `FILE` with `STAGED`, and keeps the original as `PREVIOUS`. */
    "swap-binary"({ files }, args): undefined {
        const [path, stagedPath, previousPath] = [args.get("FILE"), args.get("STAGED"), args.get("PREVIOUS")];
        const content = files.read(stagedPath);
        if (content === undefined) throw new ScriptFailure(`${stagedPath} is missing or not executable`);
        if (!files.exists(previousPath)) files.write(previousPath, files.read(path) ?? "", 0o755);
        files.write(path, content, 0o755);
        files.remove(stagedPath);
    },

    "k0s-version"({ files }, args) {
        const version = k0sVersionAt(files, args.get("K0S"));
        if (version === undefined) return [];
        if (args.all["FLAG"] !== "--json") return [version];
        return JSON.stringify(componentsOfBinary(files.read(args.get("K0S"))), undefined, 3).split("\n");
    },
} satisfies ScriptHandlers;

/** Returns undefined unless the path is an executable k0s binary. */
export function k0sVersionAt(files: FileSystem, path: string): string | undefined {
    return files.isExecutable(path) ? versionOfBinary(files.read(path)) : undefined;
}

/** Returns the path, or fails like a shell if the path is not an executable k0s binary. */
export function requireK0sBinary(files: FileSystem, path: string): string {
    if (k0sVersionAt(files, path) === undefined) throw new ScriptFailure(`sh: ${path}: not found`, 127);
    return path;
}

/** Removes the temporary files of interrupted uploads. */
export function removeUploads(files: FileSystem, directory: string): void {
    for (const name of files.list(directory)) if (name.startsWith(UPLOAD_PREFIX)) files.remove(`${directory}/${name}`);
}

/** Returns the full paths of a directory's entries. */
export function pathsIn(files: FileSystem, directory: string): string[] {
    return files.list(directory).map((name) => `${directory}/${name}`);
}

/** Returns the path if it is a file, and otherwise all files below it, at any depth. */
export function filesBelow(files: FileSystem, path: string): string[] {
    return files.isFile(path) ? [path] : pathsIn(files, path).flatMap((entry) => filesBelow(files, entry));
}

/** Returns the path, or fails if the path is a directory. */
function rejectDirectory(files: FileSystem, path: string): string {
    if (files.isDirectory(path)) throw new ScriptFailure(`${path} is a directory`);
    return path;
}
