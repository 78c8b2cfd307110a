/** Simulates `lib-next-start.sh`, the part of the probe that checks what the next start of k0s would read. */
import { isDeepStrictEqual } from "node:util";
import { splitCommandLine } from "../../../../provider/adapters/host/unit-command";
import { nodeConfigOf } from "../k0s/node-config";
import { databasePath } from "../k0s/pki-files";
import type { SimHost } from "../model/host";
import { commandLineOf, type Unit } from "../model/units";
import { k0sVersionAt } from "./files";
import type { Facts } from "./probe";

/** The keys that the real script checks, as far as the simulation has them. */
const KEY_FILES = ["ca.key", "sa.key", "etcd/ca.crt", "etcd/ca.key"];

export function nextStartFacts({ files, units }: SimHost, dataDir: string): Facts {
    const unit = units.installed;
    if (unit === undefined) return {};
    const daemon = unit.daemon?.isStatusAvailable === true ? unit.daemon : undefined;
    const [binary] = unit.command === "" ? (daemon?.config.args ?? []) : splitCommandLine(unit.command);
    const faults = [...unitFaults(unit), ...missingEnvironmentFiles(unit)];
    const content = binary === undefined ? undefined : files.read(binary);
    const isRunningFile = content !== undefined && content === daemon?.executable;
    const version = binary === undefined ? undefined : k0sVersionAt(files, binary);
    if (binary !== undefined && content === undefined) faults.push(`binary-missing ${binary}`);
    if (binary !== undefined && isRunningFile && !files.isExecutable(binary)) faults.push(`binary-mode ${binary}`);
    if (unit.name === "k0scontroller") {
        if (unit.flag("config") !== undefined && !files.exists(unit.configPath))
            faults.push(`config-missing ${unit.configPath}`);
        if ((version ?? daemon) !== undefined && unit.hasInvalidConfig)
            faults.push(`config-invalid ${unit.configPath}`);
        const keys = files.exists(databasePath(dataDir)) ? KEY_FILES.map((name) => `${dataDir}/pki/${name}`) : [];
        faults.push(...keys.filter((path) => !files.exists(path)).map((path) => `file-missing ${path}`));
    }
    const isConfigNewer =
        unit.name === "k0scontroller" &&
        daemon !== undefined &&
        files.exists(unit.configPath) &&
        (unit.hasInvalidConfig || !isDeepStrictEqual(nodeConfigOf(unit).raw, daemon.config.raw));
    const runningCommand = daemon && commandLineOf(daemon.config.args);
    return {
        "start-pid": daemon?.pid,
        "start-fault": faults,
        "start-config-newer": isConfigNewer ? "yes" : undefined,
        "start-token": otherTokenSource(unit),
        "start-token-unloaded": hasUnloadedTokenFlag(unit) ? "yes" : undefined,
        "start-version": content === undefined || isRunningFile ? undefined : (version ?? ""),
        "running-command-b64":
            runningCommand === unit.command
                ? undefined
                : runningCommand && Buffer.from(runningCommand).toString("base64"),
    };
}

function hasUnloadedTokenFlag({ name, command, args }: Unit): boolean {
    const isLoaded = args.length === 0 || args.join(" ").includes("--token-file");
    return name === "k0scontroller" && command.includes("--token-file") && !isLoaded;
}

function otherTokenSource(unit: Unit): string | undefined {
    if (unit.name !== "k0scontroller") return undefined;
    if (unit.command.includes("--token-file") && !hasUnloadedTokenFlag(unit)) return undefined;
    return (unit.tokenArgument && "argument") ?? (unit.tokenVariable && "variable");
}

function unitFaults({ host, file, command }: Unit): string[] {
    const content = host.files.text(file);
    if (content === undefined) return [`unit-missing ${file}`];
    if (content === "") return [`unit-masked ${file}`];
    return command === "" ? [`unit-invalid ${file}`] : [];
}

function missingEnvironmentFiles({ host: { files }, file }: Unit): string[] {
    const texts = [file, ...files.list(`${file}.d`).map((name) => `${file}.d/${name}`)].map((path) => files.text(path));
    return [...texts.join("\n").matchAll(/^EnvironmentFile=(\/\S+)$/gm)]
        .filter(([, path = ""]) => !files.exists(path))
        .map(([, path = ""]) => `file-missing ${path}`);
}
