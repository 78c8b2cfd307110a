/** Changes after which a node would not come back from a reboot as it is. */
import assert from "node:assert/strict";
import { parseDocument } from "yaml";
import type { SimHost } from "../../sim";
import { fakeK0sBinary, K0S_PATH } from "../../sim/model/k0s-binary";
import type { Unit } from "../../sim/model/units";
import type { DriftRow } from "./row";

export const CONFIG_PATH = "/etc/k0s/k0s.yaml";
export const NEWER = "v1.36.4+k0s.0";

const POLICY_PATH = "/etc/k0s/audit.yaml";
const NO_RESTART = "Reports it, and refuses to restart k0s";
const IF_JOINED = { joined: "repaired", adopted: "reported" } as const;

export function unitOf(host: SimHost): Unit {
    return host.units.installed ?? assert.fail(`${host.name} has no service`);
}

/** Overwrites the file, or deletes it without `content`. Returns a function that undoes that. */
export function replaceFile({ files }: SimHost, path: string, content?: string | Buffer): () => void {
    const [before, mode] = [files.read(path), files.mode(path)];
    if (content === undefined) files.remove(path);
    else files.write(path, content, mode);
    return () => (before === undefined ? files.remove(path) : files.write(path, before, mode));
}

function editUnit(host: SimHost, pattern: RegExp, replacement: string): () => void {
    const { file } = unitOf(host);
    return replaceFile(host, file, host.files.text(file)?.replace(pattern, replacement));
}

export const BOOT_ROWS: readonly DriftRow[] = [
    {
        change: "k0s is stopped",
        message: "<service> is not running",
        up: "Starts it",
        outcome: "restarted",
        make: (host) => host.stopService(),
    },
    {
        change: "The service is disabled",
        message: "<service> is not enabled, so it would not start at boot",
        up: "Enables it",
        outcome: "repaired",
        make: (host) => void (unitOf(host).enabled = false),
    },
    {
        change: "The service file is deleted",
        message: "the service file <path> is missing",
        up: "[Reinstalls it](#the-next-start) on a joined node",
        outcome: IF_JOINED,
        make: (host) => replaceFile(host, unitOf(host).file),
    },
    {
        change: "The service is masked",
        message: "the service file <path> is masked or empty",
        up: "[Reinstalls it](#the-next-start) on a joined node",
        outcome: IF_JOINED,
        make: (host) => replaceFile(host, unitOf(host).file, ""),
    },
    {
        change: "The service does not load",
        message: "the service <path> or one of its drop-ins is invalid",
        up: NO_RESTART,
        outcome: "reported",
        make: (host) => editUnit(host, /^ExecStart=/m, "ExecStrat="),
    },
    {
        change: "An undeclared flag is edited, without a restart",
        message: "<service> would start with other flags than k0s runs with: <flags>",
        up: "Reports it",
        outcome: "reported",
        make: (host) => editUnit(host, /^ExecStart=.*/m, '$& "--debug=true"'),
    },
    {
        change: "A drop-in requires a missing file",
        message: "<path> is missing, and k0s needs it at its next start",
        up: NO_RESTART,
        outcome: "reported",
        make: (host) =>
            replaceFile(host, `${unitOf(host).file}.d/proxy.conf`, "[Service]\nEnvironmentFile=/etc/proxy\n"),
    },
    {
        change: "The binary is deleted",
        message: "the k0s binary <path> is missing",
        up: "Restores the version that runs",
        outcome: "repaired",
        make: (host) => replaceFile(host, K0S_PATH),
    },
    {
        change: "The binary's mode is changed",
        message: "the k0s binary <path> is not executable",
        up: "Makes it executable",
        outcome: "repaired",
        make: ({ files }) => files.setOwner(K0S_PATH, { ...files.owner(K0S_PATH), mode: 0o644 }),
    },
    {
        change: "The binary has another version",
        message: "the k0s binary <path> is <version>, but the node's version is <version>",
        up: NO_RESTART,
        outcome: "reported",
        make: (host) => replaceFile(host, K0S_PATH, fakeK0sBinary(NEWER)),
    },
    {
        change: "The binary is damaged",
        message: "the k0s binary <path> does not run",
        up: NO_RESTART,
        outcome: "reported",
        make: (host) => replaceFile(host, K0S_PATH, "half a download"),
    },
    {
        change: "k0s.yaml is deleted",
        message: "the configuration <path> is missing",
        up: "[Rewrites it](#the-next-start) on a joined controller",
        outcome: IF_JOINED,
        roles: ["controller"],
        make: (host) => replaceFile(host, CONFIG_PATH),
    },
    {
        change: "k0s.yaml does not load",
        message: "the configuration <path> is not valid",
        up: "[Rewrites it](#the-next-start) on a joined controller",
        outcome: IF_JOINED,
        roles: ["controller"],
        make: (host) => replaceFile(host, CONFIG_PATH, "spec: ["),
    },
    {
        change: "An undeclared address or fixed setting is edited",
        message: "<field> in k0s.yaml differs from the running k0s",
        up: "Reports it",
        outcome: "reported",
        roles: ["controller"],
        make(host) {
            const config = parseDocument(host.files.text(CONFIG_PATH) ?? "");
            config.setIn(["spec", "api", "port"], 7443);
            return replaceFile(host, CONFIG_PATH, String(config));
        },
    },
    {
        change: "A key that controllers share is deleted",
        message: "<path> is missing, and k0s needs it at its next start",
        up: NO_RESTART,
        outcome: "reported",
        roles: ["controller"],
        make: (host) => replaceFile(host, "/var/lib/k0s/pki/ca.key"),
    },
    {
        change: "A file that k0s.yaml refers to is deleted",
        message: "<path> is missing, and <setting> refers to it",
        up: NO_RESTART,
        outcome: "reported",
        roles: ["controller"],
        prepare: ({ sim }) =>
            ["c1", "c2"].forEach((name) => sim.getHost(name).files.write(POLICY_PATH, "kind: Policy")),
        inputs: { k0sConfig: { spec: { api: { extraArgs: { "audit-policy-file": POLICY_PATH } } } } },
        make: (host) => replaceFile(host, POLICY_PATH),
    },
    {
        change: "The host is renamed",
        message: "the machine was renamed to <name>, but its Node is <name>",
        up: NO_RESTART,
        outcome: "reported",
        make: (host) => void (host.hostName = "other"),
        undo: (host) => (host.hostName = host.name),
    },
    {
        change: "A containerd drop-in is invalid",
        message: "k0s would reject the containerd drop-in <path>",
        up: NO_RESTART,
        outcome: "reported",
        make: (host) => replaceFile(host, "/etc/k0s/containerd.d/old.toml", "version = 2\n"),
    },
];
