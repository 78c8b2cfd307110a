/** Simulates the provider's scripts that manage extra files, directories, image bundles and systemd units on a host. */
import { sha256Hex } from "../model/checksum";
import type { SimHost } from "../model/host";
import { parentOf } from "../model/file-system";
import { removeUploads } from "./files";
import { type ScriptHandler, ScriptFailure } from "./handler";

/** The owner of new directories. */
const ROOT = { user: "root", group: "root" };
const IMAGES = "/var/lib/k0s/images";

export const describeFiles: ScriptHandler = (host, values) =>
    values
        .lines("FILES")
        .map((path) => `${describe(host, path)}\n`)
        .join("");

export const listFiles: ScriptHandler = ({ files }, values) => {
    const directory = values.get("DIRECTORY");
    if (!files.isDirectory(directory)) return "";
    const paths = files.list(directory).flatMap((name) => {
        const path = `${directory}/${name}`;
        return files.isDirectory(path) ? files.list(path).map((inner) => `${path}/${inner}`) : [path];
    });
    return paths
        .filter((path) => files.isFile(path))
        .map((path) => `${path}\n`)
        .join("");
};

/** The content of a bundle that k0s cannot import. k0s imports every other bundle immediately. */
export const CORRUPT_BUNDLE = "not an image archive";

/** A simulated bundle holds one image, whose name is the file's content. */
export const listImages: ScriptHandler = ({ files }, values) => {
    const bundles = values.lines("FILES");
    const modified = (path: string): number => Number(files.sizeAndMtime(path).split(" ")[1]);
    const rows = [...new Set([...bundles, ...files.list(IMAGES).map((name) => `${IMAGES}/${name}`)])]
        .filter((path) => files.isFile(path) && files.text(path) !== CORRUPT_BUNDLE)
        .map((path) => {
            const sources = JSON.stringify({ [path]: new Date(modified(path) * 1000) });
            return `${files.text(path)} io.k0sproject.ocibundle-paths=${sources}`;
        });
    return [...bundles.map(modified), ...rows, ""].join("\n");
};

export const makeDirectories: ScriptHandler = ({ files }, values) => {
    for (const line of values.lines("DIRECTORIES")) {
        const [mode = "", ...rest] = line.split(" ");
        const path = rest.join(" ");
        if (files.isDirectory(path)) continue;
        if (!files.isDirectory(parentOf(path))) throw new ScriptFailure(`mkdir: cannot create directory '${path}'`);
        files.mkdir(path);
        files.setOwner(path, { ...ROOT, mode: parseInt(mode, 8) });
    }
    return "";
};

export const ownFiles: ScriptHandler = (host, values) => {
    for (const line of values.lines("OWNERS")) {
        const [mode = "", owner = "", ...rest] = line.split(" ");
        const [user = "", group = ""] = owner.split(":");
        if (!host.users.has(user)) throw new ScriptFailure(`chown: invalid user: '${owner}'`);
        if (!host.users.has(group)) throw new ScriptFailure(`chown: invalid group: '${owner}'`);
        const path = rest.join(" ");
        if (!host.files.exists(path)) throw new ScriptFailure(`chown: cannot access '${path}'`);
        host.files.setOwner(path, { user, group, mode: parseInt(mode, 8) });
    }
    return "";
};

export const unknownNames: ScriptHandler = (host, values) => {
    const unknown = (kind: string, names: readonly string[]): string[] =>
        names.filter((name) => !host.users.has(name)).map((name) => `${kind} ${name}\n`);
    return [...unknown("user", values.lines("USER_NAMES")), ...unknown("group", values.lines("GROUP_NAMES"))].join("");
};

/** Removes the given files, interrupted uploads next to them, and those of the given directories that are empty. */
export const removeMaterial: ScriptHandler = ({ files }, values) => {
    for (const path of values.lines("FILES")) {
        files.remove(path);
        removeUploads(files, parentOf(path));
    }
    for (const path of values.lines("DIRECTORIES")) files.rmdirIfEmpty(path);
    return "";
};

/** Always fails, because no simulated host has the SELinux tools. */
export const selinuxRules: ScriptHandler = () => {
    throw new ScriptFailure("semanage is not installed on the host: install policycoreutils-python-utils");
};

export const selinuxLabel: ScriptHandler = () => {
    throw new ScriptFailure("semanage: not found");
};

export const findUnits: ScriptHandler = ({ files }, values) =>
    files
        .list("/etc/systemd/system")
        .map((name) => `/etc/systemd/system/${name}`)
        .filter((path) => path.endsWith(".service") && files.text(path)?.includes(`=${values.get("PROGRAM")}`))
        .map((path) => `${path}\n`)
        .join("");

/** Units other than k0s's do not run in the simulation, so each action is only logged as an event. */
export const unit: ScriptHandler = (host, values) => {
    const name = values.get("UNIT");
    const action = values.get("ACTION");
    if (action === "up" && !host.files.isFile(`/etc/systemd/system/${name}`)) {
        throw new ScriptFailure(`Failed to enable unit: Unit file ${name} does not exist.`);
    }
    host.recordEvent(`unit ${name} ${action}`);
    return "";
};

function describe({ files }: SimHost, path: string): string {
    if (!files.exists(path)) return "absent";
    const { user, group, mode } = files.owner(path);
    const content = files.read(path);
    const checksum = content === undefined ? "-" : sha256Hex(content);
    const kind = content === undefined ? "directory" : "file";
    return `${kind} ${mode.toString(8)} ${user} ${group} ${checksum} ${files.sizeAndMtime(path)}`;
}

/** Resolves names with the simulated network's DNS records. */
export const resolve: ScriptHandler = ({ world: { network } }, values) =>
    values
        .lines("NAMES")
        .flatMap((name) => network.addressesOf(name).map((address) => `${name} ${address}\n`))
        .join("");
