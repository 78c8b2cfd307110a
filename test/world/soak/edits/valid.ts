/** The catalogue of valid edits that `--mode pairs` combines in one program change. */
import { isControllerName, isWorkerName } from "../../engine/queries";
import { K0S_VERSION, type SimHost, type Simulation } from "../../sim";
import { NEXT_PATCH, runningVersion, upgradeTo } from "../../support/upgrade";
import { type ComponentKind, editComponent, machinesOf, type ProgramSpec, replaceHosts, withInputs } from "./program";

export interface EditContext {
    readonly sim: Simulation;
    /** Returns a listed machine that no other edit has chosen, after powering it off or wiping it if requested. */
    readonly chooseMachine: (kind: ComponentKind, damage?: "powerOff" | "replaceWithBlankMachine") => string;
    readonly takeSpare: (kind: ComponentKind) => string;
}

export interface ValidEdit {
    readonly title: string;
    /** The edit breaks a controller, so two such edits need five controllers. */
    readonly breaksController?: true;
    /** The edit invalidates the stored connection settings, so it is applied after the refresh, which uses them. */
    readonly isAfterRefresh?: true;
    /** Returns the edited program, or undefined if only the machines change. */
    readonly apply: (program: ProgramSpec, context: EditContext) => ProgramSpec | undefined;
    /** Returns whether the edit has taken effect on this host. Membership is checked separately. */
    readonly isDone?: (host: SimHost, program: ProgramSpec) => boolean;
}

const WORKER_FLAG = "--debug";
const API_FLAG = "max-requests-inflight";

function replaceDead(kind: ComponentKind): ValidEdit["apply"] {
    return (program, { chooseMachine, takeSpare }) =>
        replaceHosts(program, kind, [chooseMachine(kind, "powerOff")], takeSpare);
}

function drop(kind: ComponentKind, damage?: "powerOff"): ValidEdit["apply"] {
    return (program, { chooseMachine }) => replaceHosts(program, kind, [chooseMachine(kind, damage)]);
}

function add(kind: ComponentKind): ValidEdit["apply"] {
    return (program, { takeSpare }) =>
        editComponent(program, kind, { hosts: [...program[kind].hosts, { key: "new", machine: takeSpare(kind) }] });
}

/** Any edits can be combined. They are applied in this order. */
export const VALID_EDITS: readonly ValidEdit[] = [
    { title: "replace a dead controller", breaksController: true, apply: replaceDead("controlPlane") },
    { title: "drop a dead controller", breaksController: true, apply: drop("controlPlane", "powerOff") },
    {
        title: "rebuild a wiped controller",
        breaksController: true,
        apply: (_, { chooseMachine }) => void chooseMachine("controlPlane", "replaceWithBlankMachine"),
    },
    { title: "drop a controller", apply: drop("controlPlane") },
    {
        title: "replace all controllers",
        apply: (program, { takeSpare }) => replaceHosts(program, "controlPlane", machinesOf(program), takeSpare),
    },
    { title: "add a controller", apply: add("controlPlane") },
    { title: "replace a dead worker", apply: replaceDead("pool") },
    { title: "drop a worker", apply: drop("pool") },
    { title: "add a worker", apply: add("pool") },
    { title: "reinstall the workers", apply: (program) => withInputs(program, "pool", { triggers: ["again"] }) },
    {
        title: "upgrade k0s",
        apply: (program, { sim }) => {
            const isNewest = sim.hosts.some((host) => runningVersion(host) === K0S_VERSION);
            const upgrade = upgradeTo(sim, isNewest ? NEXT_PATCH : K0S_VERSION);
            return { ...program, shared: { ...program.shared, ...upgrade } };
        },
        isDone: (host, { shared }) => runningVersion(host) === (shared["k0s"] as { version: string }).version,
    },
    {
        title: "change k0sConfig",
        apply: (program) =>
            withInputs(program, "controlPlane", { k0sConfig: { spec: { api: { extraArgs: { [API_FLAG]: "500" } } } } }),
        isDone: ({ name, files }) => isWorkerName(name) || (files.text("/etc/k0s/k0s.yaml") ?? "").includes(API_FLAG),
    },
    {
        title: "change the workers' flags",
        apply: (program) => withInputs(program, "pool", { installFlags: [WORKER_FLAG] }),
        isDone: ({ name, units }) =>
            isControllerName(name) || units.installed?.args.some((flag) => flag.startsWith(WORKER_FLAG)) === true,
    },
    { title: "rename the components", apply: (program) => ({ ...program, aliasPrefix: "new" }) },
    {
        title: "change the SSH user",
        isAfterRefresh: true,
        apply: (program, { sim }) => {
            sim.renameUser("ops");
            return program;
        },
    },
];

/** Every combination of two different edits. */
export const PAIRS = VALID_EDITS.flatMap((first, index) =>
    VALID_EDITS.slice(index + 1).map((second) => [first, second]),
);
