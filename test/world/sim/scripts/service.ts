/** Simulates the provider's scripts that install and control the k0s service, and that reboot a host. */
import { readConfig } from "../k0s/node-config";
import type { SimHost } from "../model/host";
import { versionOfBinary } from "../model/k0s-binary";
import type { Unit, UnitName } from "../model/units";
import { type ScriptHandler, ScriptFailure, type ScriptArguments } from "./handler";

/** Boolean flags, which k0s 1.36 writes to the unit with an explicit value. */
const BOOLEAN_FLAGS = new Set(["--enable-worker", "--no-taints", "--single", "--ignore-pre-flight-checks"]);
const SHUTDOWN_SECONDS = 3;
const KUBELET_PORT = 10250;
/** The users that `k0s install controller` creates and `k0s reset` deletes. */
export const K0S_USERS = ["etcd", "kube-apiserver", "konnectivity-server", "kube-scheduler"];
/** Matches journal lines that may contain a secret, which the script `journal` omits. */
const SECRET_LINE =
    /[A-Za-z0-9+/=]{200}|(^|[^a-z0-9])[a-z0-9]{6}\.[a-z0-9]{16}([^a-z0-9]|$)|password|private key|bearer /i;

/** The simulated k0s accepts every flag that does not start with `--unknown`. */
function flagError(flags: readonly string[]): string | undefined {
    const unknown = flags.find((flag) => flag.startsWith("--unknown"));
    return unknown && `Error: unknown flag: ${unknown}`;
}

export const checkFlags: ScriptHandler = (_, values) => flagError(values.lines("FLAGS")) ?? "";

export const installService: ScriptHandler = (host, values) => {
    const k0s = requireK0sBinary(host, values.get("K0S"));
    const role = values.get("ROLE");
    const name = `k0s${role}` as UnitName;
    const flags = values.lines("FLAGS").map((flag) => (BOOLEAN_FLAGS.has(flag) ? `${flag}=true` : flag));
    const error = flagError(flags);
    if (error !== undefined) throw new ScriptFailure(error);
    const config = flags.find((flag) => flag.startsWith("--config="))?.slice("--config=".length);
    if (config !== undefined) checkConfig(host, config);
    if (flags.includes("--force")) host.units.remove(name);
    if (host.units.get(name) !== undefined) {
        const file = `/etc/systemd/system/${name}.service`;
        throw new ScriptFailure(`Error: failed to install ${role} service: Init already exists: ${file}`);
    }
    // `--env` flags become the service's environment, not its arguments.
    const args = flags.filter((flag) => flag !== "--force" && !/^(--env|-e)=/.test(flag));
    host.units.install(name, [k0s, role, ...args]);
    if (role === "controller") for (const user of K0S_USERS) host.users.add(user);
    host.recordEvent(`${name} installed`);
    return "";
};

export const service: ScriptHandler = (host, values) => {
    const action = values.get("ACTION");
    const unit = unitOf(host, values);
    if (unit === undefined) {
        if (action === "disable" || action === "stop" || action === "end") return "";
        throw new ScriptFailure(`there is no service ${values.get("SERVICE")}`);
    }
    applyAction(unit, action);
    return "";
};

export const rebootRequired: ScriptHandler = ({ files, reportsReboots }, values) =>
    files.exists(values.get("FLAG_FILE")) ? "yes" : reportsReboots ? "no" : "unknown";

/** Lists only the kubelet's socket, because the simulation runs no node-local balancer. */
export const listListeners: ScriptHandler = (host) =>
    host.listener(KUBELET_PORT, true, "127.0.0.1") === undefined
        ? ""
        : `${KUBELET_PORT.toString(16).toUpperCase()} 1\n`;

export const reboot: ScriptHandler = (host) => {
    const { clock } = host.world;
    clock.after(SHUTDOWN_SECONDS, () => {
        host.powerOff();
        host.files.remove("/run/reboot-required");
        if (host.bootSeconds < Infinity) clock.after(host.bootSeconds, () => host.powerOn());
    });
    return "";
};

export const serviceState: ScriptHandler = (host, values) => {
    const unit = unitOf(host, values);
    return unit === undefined ? "absent" : `${unit.active} ${unit.subState} ${unit.restarts}`;
};

export const journal: ScriptHandler = (host, values) => {
    const lines = unitOf(host, values)?.journal.slice(-Number(values.get("LINES_WANTED"))) ?? [];
    return lines
        .filter((line) => !SECRET_LINE.test(line))
        .map((line) => `${line}\n`)
        .join("");
};

/** Returns the path, or fails like a shell if no k0s binary exists there. */
export function requireK0sBinary({ files }: SimHost, path: string): string {
    if (!files.isExecutable(path) || versionOfBinary(files.read(path)) === undefined) {
        throw new ScriptFailure(`sh: ${path}: not found`, 127);
    }
    return path;
}

function unitOf(host: SimHost, values: ScriptArguments): Unit | undefined {
    return host.units.get(values.get("SERVICE") as UnitName);
}

function applyAction(unit: Unit, action: string): void {
    switch (action) {
        case "start":
            return unit.start();
        // The real `end` also kills the API server of a controller that has left etcd, to stop sooner.
        case "stop":
        case "end":
            return unit.stop();
        case "restart":
            unit.stop();
            return unit.start();
        case "reread":
            return unit.reload();
        case "enable":
            unit.enabled = true;
            return;
        case "disable":
            unit.enabled = false;
            return;
        default:
            throw new ScriptFailure(`Unknown command verb ${action}.`);
    }
}

function checkConfig(host: SimHost, path: string): void {
    if (!host.files.isFile(path))
        throw new ScriptFailure(`Error: failed to get runtime config: open ${path}: no such file or directory`);
    try {
        readConfig(host, path);
    } catch (error) {
        throw new ScriptFailure(`Error: invalid node config: ${(error as Error).message}`);
    }
}

/** Rejects new connections from other hosts to `PORTS` for `DURATION` seconds. A duration of 0 lifts the rules. */
export const rejectConnections: ScriptHandler = (host, values) => {
    host.rejectedPorts = values.get("DURATION") === "0" ? [] : values.get("PORTS").split(" ").map(Number);
    host.world.clock.after(Number(values.get("DURATION")), () => (host.rejectedPorts = []));
    return "yes";
};
