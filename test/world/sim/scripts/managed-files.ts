/** Simulates the provider's scripts that manage extra files, directories, image bundles and systemd units on a host. */
import { loadCriPlugin } from "../k0s/containerd";
import { sha256Hex } from "../model/checksum";
import { parentOf } from "../model/file-system";
import { filesBelow, pathsIn, removeUploads } from "./files";
import { ScriptFailure, type ScriptHandlers } from "./handler";

/** The content of a bundle that k0s cannot import. k0s imports every other bundle immediately. */
export const CORRUPT_BUNDLE = "not an image archive";
const BUNDLE_DIRECTORY = "/var/lib/k0s/images";

export const MANAGED_FILE_SCRIPTS = {
    "describe-files": ({ files }, args) =>
        args.lines("FILES").map((path) => {
            if (!files.exists(path)) return "absent";
            const { user, group, mode } = files.owner(path);
            const content = files.read(path);
            const checksum = content === undefined ? "-" : sha256Hex(content);
            const kind = content === undefined ? "directory" : "file";
            return `${kind} ${mode.toString(8)} ${user} ${group} ${checksum} ${files.sizeAndMtime(path)}`;
        }),

    /** Of the types that containerd checks, only that of the log level is simulated. */
    "check-drop-in"({ files }, args) {
        const lines = Buffer.from(args.get("CONTENT"), "base64").toString().split("\n");
        const index = lines.findIndex((line) => /^level = \d/.test(line));
        return index >= 0 && files.exists(args.get("CONTAINERD")) ? [`rejected ${index + 1}`] : [];
    },

    /** Lists the files in the directory and in its immediate subdirectories. Of a pattern, only `?` is simulated. */
    "list-files": ({ files }, args) => {
        const paths = pathsIn(files, args.get("DIRECTORY"));
        const name = args.all["TREES"]?.replaceAll("?", "[^/]");
        if (name !== undefined)
            return paths
                .filter((path) => new RegExp(`/${name}$`).test(path))
                .flatMap((path) => filesBelow(files, path));
        return paths
            .flatMap((path) => (files.isDirectory(path) ? pathsIn(files, path) : [path]))
            .filter((path) => files.isFile(path))
            .map((path) => (args.all["TIMES"] ? `${files.sizeAndMtime(path).split(" ")[1]} ${path}` : path));
    },

    /**
     * Prints the modification time of each given bundle, and then one row per imported image. A simulated bundle holds
     * one image, whose name is the file's content.
     */
    "list-images"({ files }, args) {
        const bundles = args.lines("FILES");
        const mtimeOf = (path: string) => Number(files.sizeAndMtime(path).split(" ")[1]);
        const imageRows = [...new Set([...bundles, ...pathsIn(files, BUNDLE_DIRECTORY)])]
            .filter((path) => files.isFile(path) && files.text(path) !== CORRUPT_BUNDLE)
            .map((path) => {
                const sources = JSON.stringify({ [path]: new Date(mtimeOf(path) * 1000) });
                return `${files.text(path)} io.k0sproject.ocibundle-paths=${sources}`;
            });
        return [...bundles.map(mtimeOf).map(String), ...imageRows];
    },

    "list-plugins"({ files, units, containerd }) {
        const status = units.daemon === undefined ? "down" : (containerd?.status ?? loadCriPlugin(files));
        return status === "down" ? [] : [`io.containerd.grpc.v1    cri    -    ${status}    `];
    },

    "make-directories"({ files }, args): undefined {
        for (const line of args.lines("DIRECTORIES")) {
            const [mode = "", ...pathWords] = line.split(" ");
            const path = pathWords.join(" ");
            if (files.isDirectory(path)) continue;
            if (!files.isDirectory(parentOf(path))) throw new ScriptFailure(`mkdir: cannot create directory '${path}'`);
            files.mkdir(path);
            files.setOwner(path, { user: "root", group: "root", mode: parseInt(mode, 8) });
        }
    },

    /** Sets the owner and mode of files. */
    "own-files"({ files, users }, args): undefined {
        for (const line of args.lines("OWNERS")) {
            const [mode = "", owner = "", ...pathWords] = line.split(" ");
            const [user = "", group = ""] = owner.split(":");
            const path = pathWords.join(" ");
            if (!users.has(user)) throw new ScriptFailure(`chown: invalid user: '${owner}'`);
            if (!users.has(group)) throw new ScriptFailure(`chown: invalid group: '${owner}'`);
            if (!files.exists(path)) throw new ScriptFailure(`chown: cannot access '${path}'`);
            files.setOwner(path, { user, group, mode: parseInt(mode, 8) });
        }
    },

    /** Lists the given users and groups that do not exist on the host. */
    "unknown-names"({ users }, args) {
        const unknownIn = (variable: string) => args.lines(variable).filter((name) => !users.has(name));
        return [
            ...unknownIn("USER_NAMES").map((name) => `user ${name}`),
            ...unknownIn("GROUP_NAMES").map((name) => `group ${name}`),
        ];
    },

    /** Removes the given files, interrupted uploads next to them, and those of the given directories that are empty. */
    "remove-material"({ files }, args): undefined {
        for (const path of args.lines("FILES")) {
            files.remove(path);
            removeUploads(files, parentOf(path));
        }
        for (const path of args.lines("DIRECTORIES")) files.rmdirIfEmpty(path);
    },

    /** The simulation keeps no rules and no labels. */
    "selinux-rules"({ options }) {
        if (options.selinuxPackages !== undefined) return "";
        throw new ScriptFailure("semanage is not installed on the host: install policycoreutils-python-utils");
    },

    "selinux-label"({ options }, args): undefined {
        if (options.selinuxPackages === undefined) throw new ScriptFailure("semanage: not found");
        if (options.selinuxPackages === "tools" && args.get("CHANGES").includes("container_"))
            throw new ScriptFailure("Type container_runtime_exec_t is invalid, must be a file or device type");
    },

    /** Lists the systemd services that run the binary `PROGRAM`. */
    "find-units": ({ files }, args) =>
        pathsIn(files, "/etc/systemd/system").filter(
            (path) => path.endsWith(".service") && files.text(path)?.includes(`=${args.get("PROGRAM")}`),
        ),

    /** The simulated binary's content is its output. */
    "maintenance-status": ({ files }, args) => files.text(args.get("PROGRAM")) ?? "",

    /** Units other than k0s's do not run in the simulation, so each action is only logged as an event. */
    unit(host, args): undefined {
        const [name, action] = [args.get("UNIT"), args.get("ACTION")];
        if (action === "up" && !host.files.isFile(`/etc/systemd/system/${name}`))
            throw new ScriptFailure(`Failed to enable unit: Unit file ${name} does not exist.`);
        host.recordEvent(`unit ${name} ${action}`);
    },

    /** Resolves names with the simulated network's DNS records. */
    resolve: ({ world: { network } }, args) =>
        args.lines("NAMES").flatMap((name) => network.addressesOf(name).map((address) => `${name} ${address}`)),
} satisfies ScriptHandlers;
