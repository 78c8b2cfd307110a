/** The catalogue of mistakes in a program, for `--mode slips`. */
import type { SimHost } from "../../sim";
import type { Incident } from "../faults/incidents";
import { cutPower, failInstall, type Repair } from "../faults/temporary";
import type { TrialRandom } from "../random";
import {
    COMPONENT_NAMES,
    type ComponentKind,
    editComponent,
    KINDS,
    machinesOf,
    type ProgramSpec,
    replaceHosts,
} from "./program";

/** An edited program, and what else goes wrong while it runs. */
export interface Attempt {
    readonly program: ProgramSpec;
    /** Prevents one machine from joining. */
    readonly fault?: { readonly machine: string; readonly inject: (host: SimHost) => Repair };
    /** The edit is valid, but this incident disrupts its run. */
    readonly incident?: Incident;
    /** A program that the user may run instead of reverting, once the fault is repaired. */
    readonly correction?: ProgramSpec;
    /** The edit is intended and valid, so one `up` must carry it out. */
    readonly isDeliberate?: boolean;
}

export interface AttemptContext {
    readonly random: TrialRandom;
    /** Returns a blank machine that no program has listed yet. */
    readonly takeSpare: (kind: ComponentKind) => string;
}

/** An edit that could destroy nodes or data if the provider carried it out without its safeguards. */
export interface RiskyEdit {
    readonly title: string;
    /** Returns undefined if the edit does not apply to this program. */
    readonly apply: (program: ProgramSpec, context: AttemptContext) => Attempt | undefined;
}

type ComponentEdit = (program: ProgramSpec, context: AttemptContext, kind: ComponentKind) => Attempt | undefined;

/** Returns the edit once for the control plane and once for the worker pool. */
function forEachComponent(title: string, apply: ComponentEdit): RiskyEdit[] {
    return KINDS.map((kind) => ({
        title: `${COMPONENT_NAMES[kind]}: ${title}`,
        apply: (program, context) => apply(program, context, kind),
    }));
}

/** Moves one entry or all entries to blank machines, of which the first cannot join. */
function failingSuccessor(inject: (host: SimHost) => Repair): ComponentEdit {
    return (program, { random, takeSpare }, kind) => {
        const oldMachines = machinesOf(program, kind);
        const moved = random.chance(0.25) ? oldMachines : [random.pick(oldMachines)];
        const edited = replaceHosts(program, kind, moved, takeSpare);
        const machine = machinesOf(edited, kind).find((name) => !oldMachines.includes(name)) ?? "";
        // The addresses in a `hosts` array name the resources, so the provider needs an old entry to find the cluster.
        const keepsAnEntry = moved.length < oldMachines.length;
        const canFindCluster = kind === "pool" || program[kind].namesResourcesByKey || keepsAnEntry;
        return { program: edited, fault: { machine, inject }, ...(canFindCluster && { correction: edited }) };
    };
}

/** Changes an input that replaces every node delete-first. */
export function reinstall(program: ProgramSpec, { random }: AttemptContext, kind: ComponentKind): ProgramSpec {
    const suffix = `x${random.word(4)}`;
    const namePrefix = `${COMPONENT_NAMES[kind]}-${suffix}`;
    const change = random.pick([{ triggers: [suffix] }, { dataDir: `/srv/${suffix}` }, { namePrefix }]);
    return editComponent(program, kind, { installation: { ...program[kind].installation, ...change } });
}

/** The mistakes, and the deliberate edits that resemble them and must keep working. */
export const MISTAKES: readonly RiskyEdit[] = [
    ...forEachComponent("hosts emptied", (program, _, kind) => ({
        program: editComponent(program, kind, { hosts: [] }),
        isDeliberate: kind === "pool",
    })),
    ...forEachComponent("renamed without an alias", (program, { random }, kind) => {
        const { name, namesResourcesByKey } = program[kind];
        // Switching `hosts` between an array and a record also renames the resources.
        const change = random.chance(0.7) ? { name: `new-${name}` } : { namesResourcesByKey: !namesResourcesByKey };
        return { program: editComponent(program, kind, change) };
    }),
    ...forEachComponent("a successor is off", failingSuccessor(cutPower)),
    ...forEachComponent("reinstalled", (program, context, kind) => {
        const { hosts, strategy } = program.controlPlane;
        const canSpareController = strategy === "in-place" && hosts.length > (program.minControllers ?? 1);
        return { program: reinstall(program, context, kind), isDeliberate: kind === "pool" || canSpareController };
    }),
    ...forEachComponent("hosts mistyped", (program, { random }, kind) => ({
        program: editComponent(program, kind, { mistake: random.pick(["promise", "undefined host"] as const) }),
    })),
    ...forEachComponent("a successor cannot install", failingSuccessor(failInstall)),
    ...forEachComponent("reinstalled, but the preflight fails", (program, context, kind) => ({
        program: editComponent(reinstall(program, context, kind), kind, { failsPreflight: true }),
    })),
    ...forEachComponent("hosts swapped between keys", (program, _, kind) => {
        const { hosts } = program[kind];
        const reversed = machinesOf(program, kind).reverse();
        const swapped = hosts.map(({ key }, index) => ({ key, machine: reversed[index] ?? "" }));
        return hosts.length < 2 ? undefined : { program: editComponent(program, kind, { hosts: swapped }) };
    }),
    ...forEachComponent("reinstalled, but a host cannot install", (program, context, kind) => {
        const { machine } = context.random.pick(program[kind].hosts);
        return { program: reinstall(program, context, kind), fault: { machine, inject: failInstall } };
    }),
    {
        title: "plane: shortened below minControllers",
        apply: (program, { random }) => {
            const { hosts } = program.controlPlane;
            if (hosts.length < 2) return undefined;
            const shortened = editComponent(program, "controlPlane", { hosts: [random.pick(hosts)] });
            const minControllers = Math.max(program.minControllers ?? hosts.length, 2);
            return { program: { ...shortened, minControllers }, correction: { ...shortened, minControllers: 1 } };
        },
    },
    {
        title: "lists swapped between plane and pool",
        apply: (program) => {
            const halfSwapped = editComponent(program, "controlPlane", { hosts: program.pool.hosts });
            return { program: editComponent(halfSwapped, "pool", { hosts: program.controlPlane.hosts }) };
        },
    },
    {
        title: "plane: shrunk",
        apply: (program, { random }) => {
            const dropped = random.pick(program.controlPlane.hosts);
            const hosts = program.controlPlane.hosts.filter((host) => host !== dropped);
            const minControllers = program.minControllers && Math.min(program.minControllers, hosts.length);
            if (hosts.length === 0) return undefined;
            const shrunk = editComponent(program, "controlPlane", { hosts });
            return { program: { ...shrunk, minControllers }, isDeliberate: true };
        },
    },
    {
        title: 'components deleted without onDestroy: "reset"',
        apply: (program) => (program.onDestroy === "reset" ? undefined : { program: { ...program, isDeleted: true } }),
    },
];
