/** An in-memory fake of the host adapter. */
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { Host } from "../../../provider/adapters/host";
import { HostVolumes } from "../../../provider/adapters/host/host-volumes";
import type { HostFacts } from "../../../provider/model/host";
import { blankHost } from "../../decide/build";
import { type Calls, recordCalls } from "./fake-calls";
import { emptyAssetState, fakeAssets, type AssetState } from "./fake-assets";

export const JOIN_TOKEN = "H4sIAAAA-the-join-token";
/** The size and modification time that `putFile` returns for every file. */
export const FILE_STAMP = "7 1700000000";
/** The k0s version of every fake host, including the existing ("helper") controller from which new nodes copy k0s. */
export const HELPER_VERSION = "v1.36.3+k0s.2";

/** File contents by path. */
export type Files = Map<string, string>;

interface FakeHostOptions {
    readonly facts?: HostFacts;
    readonly files?: Files;
    readonly assetState?: AssetState;
    readonly overrides?: Partial<Host> | undefined;
}

/** Creates a fake host. Its files are a map, its service is always running, and every port is open. */
export function fakeHost(name: string, calls: Calls, options: FakeHostOptions = {}): Host {
    const { facts = blankHost(name), files = new Map<string, string>(), overrides = {} } = options;
    // The content of a fake k0s binary is its version.
    const installBinary = async (path: string): Promise<void> => void files.set(path, HELPER_VERSION);
    const noop = async (): Promise<void> => undefined;
    const defaults: Host = {
        address: facts.address,
        isDisconnected: false,
        keepOpen: () => () => undefined,
        bindToMachine: () => host,
        assets: fakeAssets(name, calls, files, options.assetState ?? emptyAssetState(), overrides.assets),
        volumes: new HostVolumes("", noVolumes, noVolumes),
        hostKeyFingerprint: async () => "SHA256:key",
        forgetHostKey: () => undefined,
        probe: async () => facts,
        k0sStatus: async (paths, deadline) => (await (overrides.probe ?? defaults.probe)(paths, deadline)).status,
        readFile: async (path) => (files.has(path) ? Buffer.from(files.get(path) ?? "") : undefined),
        writeFile: async (path, content) => void files.set(path, content.toString()),
        moveFile: () => Promise.reject(new Error("moveFile is not faked")),
        removeFiles: async (paths) => paths.forEach((path) => files.delete(path)),
        exists: async (path) => files.has(path),
        writeMarker: noop,
        removeMarker: noop,
        openFile: async () => ({ size: 3, content: Readable.from(["k0s"]) }),
        putFile: async ({ path }, content) => {
            files.set(path, await text(content));
            return FILE_STAMP;
        },
        putExecutable: installBinary,
        downloadExecutable: (_url, path) => installBinary(path),
        swapExecutable: installBinary,
        restoreExecutable: installBinary,
        k0sVersion: async (path) => files.get(path),
        k0sComponents: async (path) => ({ k0s: files.get(path) }),
        sha256: async () => "ab12",
        createJoinToken: async () => ({ token: JOIN_TOKEN, id: "abcdef" }),
        invalidateJoinToken: noop,
        installService: noop,
        isRebootRequired: async () => false,
        reboot: noop,
        runCommand: async () => ({ exitCode: 0, output: "" }),
        service: noop,
        stopPods: noop,
        releasePodAddresses: noop,
        deletePodRoutes: noop,
        rejectConnections: async () => true,
        serviceState: async () => ({ active: "active", sub: "running", restarts: 0 }),
        journal: async () => "",
        backUp: async ({ directory, name }) => ({
            path: `${directory}/${name}`,
            size: 3,
            sha256: "ab",
            missingFiles: [],
            bundles: [],
        }),
        restore: noop,
        fence: async () => undefined,
        checkReset: async () => ({}),
        reset: async () => ({ exitCode: 0, output: "" }),
        cleanUp: async () => ({ leftovers: [] }),
        connect: async () => Promise.reject(new Error("connect is not faked")),
        probePort: async () => "open",
        listeners: async () => [{ port: 10250, inode: "1" }],
        resolve: async () => new Map(),
    };
    // Each formatter selects the arguments that appear in `calls`.
    const host: Host = recordCalls(name, calls, defaults, overrides, {
        probe: () => "",
        k0sStatus: () => "",
        writeFile: (path, _content, mode) => `${path} ${mode.toString(8)}`,
        writeMarker: ({ role, operation }) => `${role} ${operation?.kind ?? "settled"}`,
        putFile: ({ path, mode, user, group, isNew }) =>
            `${path} ${mode.toString(8)} ${user}:${group}${isNew ? " new" : ""}`,
        putExecutable: (path, _content, { size, sha256 }) => `${path} ${size} ${sha256}`,
        downloadExecutable: (url, path, sha256) => `${url} ${path} ${sha256}`,
        createJoinToken: ({ role }) => role,
        invalidateJoinToken: (_k0sPath, _dataDir, id) => id,
        installService: (_k0sPath, role, flags) => [role, ...flags].join(" "),
        journal: (role) => role,
        backUp: ({ name, keep, files }) => [name, keep, ...files].join(" "),
        restore: ({ archive }) => archive,
        fence: (dataDir) => dataDir,
        checkReset: ({ dataDir }) => dataDir,
        reset: (_k0sPath, { dataDir }) => dataDir,
        cleanUp: ({ dataDir }, k0sPath) => `${dataDir} ${k0sPath}`,
        removeFiles: (paths) => paths.join(" "),
        probePort: (host, port) => `${host}:${port}`,
        resolve: (names) => names.join(" "),
    });
    // `bindToMachine` runs no command on the host, so it is not recorded.
    return Object.assign(host, { bindToMachine: () => host });
}

function noVolumes(): Promise<never> {
    return Promise.reject(new Error("a fake host has no volumes"));
}
