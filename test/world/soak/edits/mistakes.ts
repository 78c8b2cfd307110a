/** The catalogue of mistakes in a program, for `--mode slips`. */
import type { SimHost } from "../../sim";
import type { Incident } from "../faults/incidents";
import { cutPower, failInstall, type Repair } from "../faults/temporary";
import type { TrialRandom } from "../random";
import { COMPONENT_NAMES, edit, type Kind, KINDS, machinesOf, type ProgramSpec, replaceHosts } from "./program";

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
    readonly isDeliberate?: true;
}

export interface AttemptContext {
    readonly random: TrialRandom;
    /** Returns a blank machine that no program has listed yet. */
    readonly spare: (kind: Kind) => string;
}

export interface RiskyEdit {
    readonly title: string;
    /** Returns undefined if the edit does not apply to this program. */
    readonly make: (program: ProgramSpec, context: AttemptContext) => Attempt | undefined;
}

type Make = (program: ProgramSpec, context: AttemptContext, kind: Kind) => Attempt | undefined;

/** Returns the edit once for the control plane and once for the worker pool. */
function forBoth(title: string, make: Make): RiskyEdit[] {
    return KINDS.map((kind) => ({
        title: `${COMPONENT_NAMES[kind]}: ${title}`,
        make: (program, context) => make(program, context, kind),
    }));
}

/** Moves one entry or all entries to blank machines, of which the first cannot join. */
function failingSuccessor(inject: (host: SimHost) => Repair): Make {
    return (program, { random, spare }, kind) => {
        const old = machinesOf(program, kind);
        const moved = random.chance(0.25) ? old : [random.pick(old)];
        const next = replaceHosts(program, kind, moved, spare);
        const machine = machinesOf(next, kind).find((name) => !old.includes(name)) ?? "";
        // If `hosts` is an array, its addresses name the resources, so the provider needs one old entry to find the
        // cluster.
        const isReachable = kind === "pool" || program[kind].namesResourcesByKey || moved.length < old.length;
        return { program: next, fault: { machine, inject }, ...(isReachable && { correction: next }) };
    };
}

/** Changes an input that replaces every node delete-first. */
export function reinstall(program: ProgramSpec, { random }: AttemptContext, kind: Kind): ProgramSpec {
    const word = `x${random.word(4)}`;
    const namePrefix = `${COMPONENT_NAMES[kind]}-${word}`;
    const change = random.pick([{ triggers: [word] }, { dataDir: `/srv/${word}` }, { namePrefix }]);
    return edit(program, kind, { installation: { ...program[kind].installation, ...change } });
}

/** The mistakes, and the deliberate edits that resemble them and must keep working. */
export const MISTAKES: readonly RiskyEdit[] = [
    ...forBoth("hosts emptied", (program, _, kind) => ({
        program: edit(program, kind, { hosts: [] }),
        ...(kind === "pool" && { isDeliberate: true }),
    })),
    ...forBoth("renamed without an alias", (program, { random }, kind) => {
        const { name, namesResourcesByKey } = program[kind];
        return {
            program: edit(
                program,
                kind,
                random.chance(0.7) ? { name: `new-${name}` } : { namesResourcesByKey: !namesResourcesByKey },
            ),
        };
    }),
    ...forBoth("a successor is off", failingSuccessor(cutPower)),
    ...forBoth("reinstalled", (program, context, kind) => {
        const { length } = program.controlPlane.hosts;
        const hasRoom = program.controlPlane.strategy === "in-place" && length > (program.minControllers ?? 1);
        return {
            program: reinstall(program, context, kind),
            ...((kind === "pool" || hasRoom) && { isDeliberate: true }),
        };
    }),
    ...forBoth("hosts mistyped", (program, { random }, kind) => ({
        program: edit(program, kind, { mistake: random.pick(["promise", "undefined host"] as const) }),
    })),
    ...forBoth("a successor cannot install", failingSuccessor(failInstall)),
    ...forBoth("reinstalled, but the preflight fails", (program, context, kind) => ({
        program: edit(reinstall(program, context, kind), kind, { failsPreflight: true }),
    })),
    ...forBoth("hosts swapped between keys", (program, _, kind) => {
        const { hosts } = program[kind];
        const machines = hosts.map(([, machine]) => machine).reverse();
        const swapped = hosts.map(([key], at) => [key, machines[at] ?? ""] as const);
        return hosts.length < 2 ? undefined : { program: edit(program, kind, { hosts: swapped }) };
    }),
    ...forBoth("reinstalled, but a host cannot install", (program, context, kind) => {
        const [, machine] = context.random.pick(program[kind].hosts);
        return { program: reinstall(program, context, kind), fault: { machine, inject: failInstall } };
    }),
    {
        title: "plane: shortened below minControllers",
        make: (program, { random }) => {
            const { hosts } = program.controlPlane;
            if (hosts.length < 2) return undefined;
            const short = edit(program, "controlPlane", { hosts: [random.pick(hosts)] });
            const minControllers = Math.max(program.minControllers ?? hosts.length, 2);
            return { program: { ...short, minControllers }, correction: { ...short, minControllers: 1 } };
        },
    },
    {
        title: "lists swapped between plane and pool",
        make: (program) => ({
            program: edit(edit(program, "controlPlane", { hosts: program.pool.hosts }), "pool", {
                hosts: program.controlPlane.hosts,
            }),
        }),
    },
    {
        title: "plane: shrunk",
        make: (program, { random }) => {
            const dropped = random.pick(program.controlPlane.hosts);
            const hosts = program.controlPlane.hosts.filter((host) => host !== dropped);
            const minControllers = program.minControllers && Math.min(program.minControllers, hosts.length);
            if (hosts.length === 0) return undefined;
            return { program: { ...edit(program, "controlPlane", { hosts }), minControllers }, isDeliberate: true };
        },
    },
    {
        // The opt-in is `onDestroy: "reset"`.
        title: "components deleted without the opt-in",
        make: (program) => (program.onDestroy === "reset" ? undefined : { program: { ...program, isDeleted: true } }),
    },
];
