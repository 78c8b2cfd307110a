import { Random } from "../../sim/model/random";

export type Operation = "create" | "update" | "refresh" | "delete" | "replace" | "rebuild";

/** What a program says of one node, besides what it says of all. */
export interface Settings {
    readonly zone: string;
    /** Another flag of k0s, which has to be restarted for it. */
    readonly debug: boolean;
    /** Another one replaces the node. */
    readonly generation: number;
}

/** By the names of the nodes, which are those of their machines. */
export type Program = ReadonlyMap<string, Settings>;

export const TROUBLES = [
    "the CLI is killed",
    "CLI and provider are killed",
    "the clock is an hour ahead",
    "the clock is an hour behind",
    "loses its power",
    "has its k0s killed",
    "loses its network",
    "loses its SSH",
    "loses etcd's port",
] as const;

/** Something that goes wrong meanwhile. */
export interface Trouble {
    readonly what: (typeof TROUBLES)[number];
    readonly machine: string;
    /** It strikes once the command has told of so many stages, and so many seconds later. */
    readonly stages: number;
    readonly seconds: number;
    /** Seconds until it is over by itself; undefined: it outlasts the command. */
    readonly lasts: number | undefined;
}

/** One command of Pulumi. */
export interface Step {
    readonly operation: Operation;
    readonly node: string;
    /** From now on. */
    readonly program: Program;
    readonly trouble: Trouble | undefined;
}

export const CONTROLLERS = ["c1", "c2", "c3", "c4"];
export const WORKERS = ["w1"];
/** Two cores carry no more. */
const MOST_CONTROLLERS = 3;
const FRESH: Settings = { zone: "a", debug: false, generation: 0 };

/** Every life begins with these. */
export const BEGINNING: Program = new Map(["c1", "c2", "c3", "w1"].map((name) => [name, FRESH]));

/** The same seed gives the same plan, whatever comes of it. */
export function planOf(seed: number, count: number): Step[] {
    const random = new Random(seed);
    const steps: Step[] = [];
    let program = BEGINNING;
    while (steps.length < count) {
        const next = nextStep(random, program);
        program = next.program;
        steps.push({ ...next, trouble: troubleIn(random) });
    }
    return steps;
}

function nextStep(random: Random, before: Program): Omit<Step, "trouble"> {
    const controllers = CONTROLLERS.filter((name) => before.has(name));
    const blank = [
        ...CONTROLLERS.filter((name) => !before.has(name) && controllers.length < MOST_CONTROLLERS),
        ...WORKERS.filter((name) => !before.has(name)),
    ];
    const program = new Map(before);
    const node = pick(random, [...before.keys()]);
    const settings = before.get(node) ?? FRESH;
    const dice = random.next();
    if (dice < 0.3 && blank.length > 0) {
        const added = pick(random, blank);
        return { operation: "create", node: added, program: program.set(added, FRESH) };
    }
    if (dice < 0.5 && (WORKERS.includes(node) || controllers.length > 1)) {
        program.delete(node);
        return { operation: "delete", node, program };
    }
    if (dice < 0.65) return { operation: "replace", node, program: replaced(random, program, node) };
    if (dice < 0.8) return { operation: "rebuild", node, program };
    if (dice < 0.9) return { operation: "refresh", node, program };
    const other = random.next() < 0.5 ? { debug: !settings.debug } : { zone: random.word(2) };
    return { operation: "update", node, program: program.set(node, { ...settings, ...other }) };
}

/** On its machine, or on another one. */
function replaced(random: Random, program: Map<string, Settings>, node: string): Program {
    const other = CONTROLLERS.find((name) => !program.has(name));
    const settings = program.get(node) ?? FRESH;
    if (other === undefined || WORKERS.includes(node) || random.next() < 0.5) {
        return program.set(node, { ...settings, generation: settings.generation + 1 });
    }
    program.delete(node);
    return program.set(other, settings);
}

function troubleIn(random: Random): Trouble | undefined {
    const trouble = {
        what: pick(random, TROUBLES),
        machine: pick(random, [...CONTROLLERS, ...WORKERS]),
        stages: Math.floor(random.next() * 16),
        seconds: Math.floor(random.next() * 6),
        lasts: random.next() < 0.8 ? 5 + Math.floor(random.next() * 60) : undefined,
    };
    return random.next() < 0.6 ? trouble : undefined;
}

function pick<T>(random: Random, from: readonly T[]): T {
    return from[Math.floor(random.next() * from.length)] as T;
}
