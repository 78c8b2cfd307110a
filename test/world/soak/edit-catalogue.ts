import { K0S_VERSION, type Simulation } from "../sim";
import { NEXT_PATCH, runningVersion, upgradeTo } from "../support/upgrade";
import type { Inventory } from "./inventory";

/** What an edit works on. */
export interface Editing {
    readonly sim: Simulation;
    readonly inventory: Inventory;
    /** A listed machine that no other edit has chosen. */
    readonly listed: (prefix: "c" | "w") => string;
    readonly spare: (prefix: "c" | "w") => string;
    /** Powers off or wipes a listed machine, and returns its name. */
    readonly damage: (prefix: "c" | "w", how: "powerOff" | "wipe") => string;
}

export interface ProgramEdit {
    readonly title: string;
    /** It breaks a controller, so two such edits need five controllers. */
    readonly costsVoter?: true;
    /** It is applied after the refresh, which still needs the stored settings. */
    readonly isAfterRefresh?: true;
    readonly apply: (editing: Editing) => void;
    /** What the edit must have achieved on this machine besides its membership. */
    readonly isDone?: (editing: Editing, machine: string) => boolean;
}

const WORKER_FLAG = "--debug";
const API_FLAG = "max-requests-inflight";

/** Edits of any two kinds can be combined. They are applied in this order. */
export const EDITS: readonly ProgramEdit[] = [
    {
        title: "replace a dead controller",
        costsVoter: true,
        apply: ({ inventory, damage, spare }) => inventory.replace(damage("c", "powerOff"), spare("c")),
    },
    {
        title: "drop a dead controller",
        costsVoter: true,
        apply: ({ inventory, damage }) => inventory.replace(damage("c", "powerOff"), undefined),
    },
    { title: "rebuild a wiped controller", costsVoter: true, apply: ({ damage }) => void damage("c", "wipe") },
    { title: "drop a controller", apply: ({ inventory, listed }) => inventory.replace(listed("c"), undefined) },
    {
        title: "replace all controllers",
        apply: ({ inventory, spare }) => {
            const all = inventory.machines.filter((name) => name.startsWith("c"));
            for (const name of all) inventory.replace(name, spare("c"));
        },
    },
    { title: "add a controller", apply: ({ inventory, spare }) => inventory.add(spare("c")) },
    {
        title: "replace a dead worker",
        apply: ({ inventory, damage, spare }) => inventory.replace(damage("w", "powerOff"), spare("w")),
    },
    { title: "drop a worker", apply: ({ inventory, listed }) => inventory.replace(listed("w"), undefined) },
    { title: "add a worker", apply: ({ inventory, spare }) => inventory.add(spare("w")) },
    { title: "reinstall the workers", apply: ({ inventory }) => void (inventory.pool["triggers"] = ["again"]) },
    {
        title: "upgrade k0s",
        apply: ({ sim, inventory }) => {
            const isNewest = sim.hosts.some((host) => runningVersion(host) === K0S_VERSION);
            const inputs = upgradeTo(sim, isNewest ? NEXT_PATCH : K0S_VERSION);
            for (const component of [inventory.plane, inventory.pool]) Object.assign(component, inputs);
        },
        isDone: ({ sim, inventory }, machine) =>
            runningVersion(sim.find(machine)) === (inventory.plane["k0s"] as { version: string }).version,
    },
    {
        title: "change k0sConfig",
        apply: ({ inventory }) => {
            inventory.plane["k0sConfig"] = { spec: { api: { extraArgs: { [API_FLAG]: "500" } } } };
        },
        isDone: ({ sim }, machine) =>
            machine.startsWith("w") || (sim.find(machine).files.text("/etc/k0s/k0s.yaml") ?? "").includes(API_FLAG),
    },
    {
        title: "change the workers' flags",
        apply: ({ inventory }) => void (inventory.pool["installFlags"] = [WORKER_FLAG]),
        isDone: ({ sim }, machine) =>
            machine.startsWith("c") ||
            sim.find(machine).units.installed?.args.some((flag) => flag.startsWith(WORKER_FLAG)) === true,
    },
    { title: "rename the components", apply: ({ inventory }) => void (inventory.prefix = "new") },
    { title: "change the SSH user", isAfterRefresh: true, apply: ({ sim }) => sim.renameUser("ops") },
];

export const PAIRS = EDITS.flatMap((first, index) => EDITS.slice(index + 1).map((second) => [first, second] as const));
