import type { Dice } from "./dice";
import type { IncidentKind } from "./incident";
import { type ComponentText, type Kind, KINDS, type ProgramText } from "./slip-program";

/** An edited program, and what else is wrong while it runs. */
export interface Attempt {
    readonly text: ProgramText;
    /** A machine that cannot join: it is off, or it fails to install the service after files were copied to it. */
    readonly fault?: { readonly machine: string; readonly how: "is off" | "cannot install" };
    /** The edit is valid, but its run goes wrong. */
    readonly incident?: IncidentKind;
    /** A program that the user may run instead of reverting, once the fault is repaired. */
    readonly correction?: ProgramText;
    /** The edit is intended and valid, so one `up` must carry it out. */
    readonly isDeliberate?: true;
}

export interface Means {
    readonly dice: Dice;
    /** Returns a blank machine that no program has listed yet. */
    readonly spare: (kind: Kind) => string;
}

export interface Slip {
    readonly title: string;
    /** Returns undefined if the slip does not apply to this program. */
    readonly make: (text: ProgramText, means: Means) => Attempt | undefined;
}

type Make = (text: ProgramText, means: Means, kind: Kind) => Attempt | undefined;

function forBoth(title: string, make: Make): Slip[] {
    return KINDS.map((kind) => ({ title: `${kind}: ${title}`, make: (text, means) => make(text, means, kind) }));
}

export function edit(text: ProgramText, kind: Kind, change: Partial<ComponentText>): ProgramText {
    return { ...text, [kind]: { ...text[kind], ...change } };
}

/** Moves one entry, or all of them, to blank machines. The first of these cannot join. */
function failingSuccessor(how: NonNullable<Attempt["fault"]>["how"]): Make {
    return (text, { dice, spare }, kind) => {
        const { hosts, isKeyed } = text[kind];
        const moved = dice.chance(0.25) ? hosts : [dice.pick(hosts)];
        const successors = new Map(moved.map(([key]) => [key, spare(kind)]));
        const [machine = ""] = successors.values();
        const next = edit(text, kind, { hosts: hosts.map(([key, old]) => [key, successors.get(key) ?? old]) });
        // A list's addresses are its resource names: without one old entry, nothing leads to the cluster.
        const isReachable = kind === "pool" || isKeyed || moved.length < hosts.length;
        return { text: next, fault: { machine, how }, ...(isReachable && { correction: next }) };
    };
}

/** Changes an input that replaces every node delete-first. */
export function reinstall(text: ProgramText, { dice }: Means, kind: Kind): ProgramText {
    const word = `x${dice.word(4).toLowerCase()}`;
    const change = dice.pick([{ triggers: [word] }, { dataDir: `/srv/${word}` }, { namePrefix: `${kind}-${word}` }]);
    return edit(text, kind, { installation: { ...text[kind].installation, ...change } });
}

/** The slips, and the deliberate edits that resemble them and must keep working. */
export const SLIPS: readonly Slip[] = [
    ...forBoth("hosts emptied", (text, _, kind) => ({
        text: edit(text, kind, { hosts: [] }),
        ...(kind === "pool" && { isDeliberate: true }),
    })),
    ...forBoth("renamed without an alias", (text, { dice }, kind) => {
        const { name, isKeyed } = text[kind];
        return { text: edit(text, kind, dice.chance(0.7) ? { name: `new-${name}` } : { isKeyed: !isKeyed }) };
    }),
    ...forBoth("a successor is off", failingSuccessor("is off")),
    ...forBoth("reinstalled", (text, means, kind) => {
        const { length } = text.plane.hosts;
        const hasRoom = text.plane.strategy === "in-place" && length > (text.minControllers ?? 1);
        return { text: reinstall(text, means, kind), ...((kind === "pool" || hasRoom) && { isDeliberate: true }) };
    }),
    ...forBoth("hosts mistyped", (text, { dice }, kind) => ({
        text: edit(text, kind, { mistake: dice.pick(["promise", "undefined host"] as const) }),
    })),
    ...forBoth("a successor cannot install", failingSuccessor("cannot install")),
    ...forBoth("reinstalled, but the preflight fails", (text, means, kind) => ({
        text: edit(reinstall(text, means, kind), kind, { failsPreflight: true }),
    })),
    ...forBoth("hosts swapped between keys", (text, _, kind) => {
        const { hosts } = text[kind];
        const machines = hosts.map(([, machine]) => machine).reverse();
        const swapped = hosts.map(([key], at) => [key, machines[at] ?? ""] as const);
        return hosts.length < 2 ? undefined : { text: edit(text, kind, { hosts: swapped }) };
    }),
    ...forBoth("reinstalled, but a host cannot install", (text, means, kind) => {
        const [, machine] = means.dice.pick(text[kind].hosts);
        return { text: reinstall(text, means, kind), fault: { machine, how: "cannot install" } };
    }),
    {
        title: "plane: shortened below minControllers",
        make: (text, { dice }) => {
            const { hosts } = text.plane;
            if (hosts.length < 2) return undefined;
            const short = edit(text, "plane", { hosts: [dice.pick(hosts)] });
            const minControllers = Math.max(text.minControllers ?? hosts.length, 2);
            return { text: { ...short, minControllers }, correction: { ...short, minControllers: 1 } };
        },
    },
    {
        title: "lists swapped between plane and pool",
        make: (text) => ({
            text: edit(edit(text, "plane", { hosts: text.pool.hosts }), "pool", { hosts: text.plane.hosts }),
        }),
    },
    {
        title: "plane: shrunk",
        make: (text, { dice }) => {
            const dropped = dice.pick(text.plane.hosts);
            const hosts = text.plane.hosts.filter((host) => host !== dropped);
            const minControllers = text.minControllers && Math.min(text.minControllers, hosts.length);
            if (hosts.length === 0) return undefined;
            return { text: { ...edit(text, "plane", { hosts }), minControllers }, isDeliberate: true };
        },
    },
    {
        title: "components deleted without the opt-in",
        make: (text) => (text.onDestroy === "reset" ? undefined : { text: { ...text, isDeleted: true } }),
    },
];
