/** Simulates the provider's scripts that install and control the k0s service, run hooks, close ports and reboot a host. */
import { readConfig } from "../k0s/node-config";
import { listRejectedChecks } from "../k0s/preflight";
import type { SimHost } from "../model/host";
import { versionOfBinary } from "../model/k0s-binary";
import type { Unit, UnitName } from "../model/units";
import { requireK0sBinary } from "./files";
import { ScriptFailure, type ScriptHandlers } from "./handler";

/** Boolean flags, which k0s 1.36 writes to the unit with an explicit value. */
const BOOLEAN_FLAGS = new Set(["--enable-worker", "--no-taints", "--single", "--ignore-pre-flight-checks"]);
const SHUTDOWN_SECONDS = 3;
const KUBELET_PORT = 10250;
/** The users that `k0s install controller` creates and `k0s reset` deletes. */
export const K0S_USERS = ["etcd", "kube-apiserver", "konnectivity-server", "kube-scheduler"];
/** Matches journal lines that may contain a secret, which the script `journal` omits. */
const SECRET_LINE =
    /[A-Za-z0-9+/=]{200}|(^|[^a-z0-9])[a-z0-9]{6}\.[a-z0-9]{16}([^a-z0-9]|$)|password|private key|bearer /i;

const SERVICE_ACTIONS: Readonly<Record<string, (unit: Unit) => void>> = {
    start: (unit) => unit.start(),
    stop: (unit) => unit.stop(),
    // The real `end` also kills the API server of a controller that has left etcd, to stop sooner.
    end: (unit) => unit.stop(),
    restart(unit) {
        unit.stop();
        unit.start();
    },
    reread: (unit) => unit.reload(),
    enable: (unit) => (unit.enabled = true),
    disable: (unit) => (unit.enabled = false),
};

export const SERVICE_SCRIPTS = {
    "check-flags": (_host, args) => flagError(args.lines("FLAGS")),

    sysinfo(host, args) {
        const version = versionOfBinary(host.files.read(args.get("K0S")));
        if (version === undefined) return ["", "exit 127"];
        const rejected = listRejectedChecks(host, version, args.get("WORKER") === "true");
        const ending = rejected.length === 0 ? ["", "exit 0"] : ["Error: sysinfo failed", "", "exit 1"];
        return ["Operating system: Linux (pass)", ...rejected, ...ending];
    },

    "install-service"(host, args): undefined {
        const k0sPath = requireK0sBinary(host.files, args.get("K0S"));
        const role = args.get("ROLE");
        const name = `k0s${role}` as UnitName;
        const flags = args.lines("FLAGS").map((flag) => (BOOLEAN_FLAGS.has(flag) ? `${flag}=true` : flag));
        const error = flagError(flags);
        if (error !== undefined) throw new ScriptFailure(error);
        const configPath = flags.find((flag) => flag.startsWith("--config="))?.slice("--config=".length);
        if (configPath !== undefined) checkConfig(host, configPath);
        if (flags.includes("--force")) host.units.remove(name);
        const existing = host.units.get(name);
        if (existing !== undefined && host.files.exists(existing.file))
            throw new ScriptFailure(`Error: failed to install ${role} service: Init already exists: ${existing.file}`);
        // `--env` flags become the service's environment, not its arguments.
        const serviceFlags = flags.filter((flag) => flag !== "--force" && !/^(--env|-e)=/.test(flag));
        // A process whose unit file was deleted keeps running.
        if (existing === undefined) host.units.install(name, [k0sPath, role, ...serviceFlags]);
        else existing.writeFile([k0sPath, role, ...serviceFlags]);
        if (role === "controller") for (const user of K0S_USERS) host.users.add(user);
        host.recordEvent(`${name} installed`);
    },

    service({ units }, args): undefined {
        const action = args.get("ACTION");
        const unit = units.get(args.get("SERVICE") as UnitName);
        if (!Object.hasOwn(SERVICE_ACTIONS, action)) throw new ScriptFailure(`Unknown command verb ${action}.`);
        if (unit !== undefined) SERVICE_ACTIONS[action]?.(unit);
        else if (!["disable", "stop", "end"].includes(action))
            throw new ScriptFailure(`there is no service ${args.get("SERVICE")}`);
    },

    "restore-binary"({ files, units }, args): undefined {
        const path = args.get("FILE");
        const { executable } = units.daemon ?? {};
        if (executable === undefined) throw new ScriptFailure(`process ${args.get("PROCESS")} is no longer k0s`);
        if (files.read(path) === executable) files.setOwner(path, { ...files.owner(path), mode: 0o755 });
        else if (files.exists(path)) throw new ScriptFailure(`ln: ${path}: File exists`);
        else files.write(path, executable, 0o755);
    },

    "service-state"({ units }, args) {
        const unit = units.get(args.get("SERVICE") as UnitName);
        return unit === undefined ? "absent" : `${unit.active} ${unit.subState} ${unit.restarts}`;
    },

    journal({ units }, args) {
        const lines = units.get(args.get("SERVICE") as UnitName)?.journal ?? [];
        return lines.slice(-Number(args.get("LINES_WANTED"))).filter((line) => !SECRET_LINE.test(line));
    },

    /** Prints `<port in hexadecimal> <inode>` only for the kubelet, because the simulation runs no node-local balancer. */
    "list-listeners"(host) {
        const isLocalClient = true;
        const isListening = host.listener(KUBELET_PORT, isLocalClient, "127.0.0.1") !== undefined;
        return isListening ? [`${KUBELET_PORT.toString(16).toUpperCase()} 1`] : [];
    },

    "reboot-required"({ files, canReportRebootRequired }, args) {
        if (files.exists(args.get("FLAG_FILE"))) return "yes";
        return canReportRebootRequired ? "no" : "unknown";
    },

    reboot(host): undefined {
        const { clock } = host.world;
        clock.after(SHUTDOWN_SECONDS, () => {
            host.powerOff();
            host.files.remove("/run/reboot-required");
            if (host.bootSeconds < Infinity) clock.after(host.bootSeconds, () => host.powerOn());
        });
    },

    /**
     * Runs a user's hook command, and prints its exit code and output, or `busy` while an earlier command is still
     * running. Supports only the commands that tests use: `echo`, a single `touch`, `exit`, `sleep`, and `iptables -I`
     * or `-D` for a port.
     */
    "run-command"(host, args) {
        const { files, world } = host;
        if (world.clock.now < host.commandRunsUntil) return "busy";
        const [command, ...words] = args.get("COMMAND").split(" ");
        const operand = words.join(" ");
        if (command === "exit") return [operand, "it failed"];
        if (command === "sleep") {
            host.commandRunsUntil = world.clock.now + Number(operand);
            return world.clock.wait(Number(operand)).then(() => ["0", ""]);
        }
        // A `-C` that only makes the command idempotent is ignored.
        const [, change, port] = /\biptables (?:-w )?-([ID]) .*?--dport (\d+)/.exec(args.get("COMMAND")) ?? [];
        if (change !== undefined) (change === "I" ? closePorts : openPorts)(host, [Number(port)]);
        if (command === "test" && words[0] === "-e") {
            const path = (words[1] ?? "").replace(/\$(\w+)/g, (_, name: string) => args.all[name] ?? "");
            return [files.exists(path) ? "0" : "1", ""];
        }
        if (command === "touch") files.write(operand, files.read(operand) ?? "", 0o644);
        return ["0", command === "echo" ? operand : ""];
    },

    /**
     * Rejects new connections from other hosts to `PORTS` for `DURATION` seconds. A duration of 0 lifts the rules. The
     * timer stands for the real script's background job, which a reboot ends but a later call does not.
     */
    "reject-connections"(host, args) {
        const ports = args.get("PORTS").split(" ").map(Number);
        const seconds = Number(args.get("DURATION"));
        const { bootCount } = host;
        if (seconds === 0) openPorts(host, ports);
        else closePorts(host, ports);
        host.world.clock.after(seconds, () => {
            if (host.bootCount === bootCount) openPorts(host, ports);
        });
        return "yes";
    },
} satisfies ScriptHandlers;

function closePorts(host: SimHost, ports: readonly number[]): void {
    host.rejectedPorts = [...new Set([...host.rejectedPorts, ...ports])];
}

function openPorts(host: SimHost, ports: readonly number[]): void {
    host.rejectedPorts = host.rejectedPorts.filter((port) => !ports.includes(port));
}

/** The simulated k0s accepts every flag that does not start with `--unknown`. */
function flagError(flags: readonly string[]): string | undefined {
    const unknownFlag = flags.find((flag) => flag.startsWith("--unknown"));
    return unknownFlag && `Error: unknown flag: ${unknownFlag}`;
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
