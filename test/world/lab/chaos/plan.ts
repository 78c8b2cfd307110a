/** Generates the random operations and faults of chaos.test.ts. */
import { TrialRandom } from "../../soak/random";

/** "replace" changes the program so that a node is replaced. "rebuild" wipes its machine and keeps the program. */
export type Operation = "create" | "update" | "refresh" | "delete" | "replace" | "rebuild";

/** The inputs that differ between nodes. */
export interface Settings {
    readonly zone: string;
    /** Adds a k0s flag, which requires a restart. */
    readonly debug: boolean;
    /** Changing the generation replaces the node. */
    readonly generation: number;
}

/** The settings of each node. A node has the name of its machine. */
export type Program = ReadonlyMap<string, Settings>;

export const FAULTS = [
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

/** A fault that occurs during a command. */
export interface Fault {
    readonly kind: (typeof FAULTS)[number];
    readonly machine: string;
    /** The fault occurs `delaySeconds` after the provider has logged this many completed steps of an operation. */
    readonly afterStages: number;
    readonly delaySeconds: number;
    /** If undefined, the fault outlasts the command. */
    readonly durationSeconds: number | undefined;
}

/** One Pulumi command. */
export interface Step {
    readonly operation: Operation;
    readonly node: string;
    /** The program of this step and of later steps. */
    readonly program: Program;
    readonly fault: Fault | undefined;
}

export const CONTROLLERS = ["c1", "c2", "c3", "c4"];
export const WORKERS = ["w1"];
/** Two CPU cores cannot run more controllers. */
const MAX_CONTROLLERS = 3;
const INITIAL_SETTINGS: Settings = { zone: "a", debug: false, generation: 0 };

export const INITIAL_PROGRAM: Program = new Map(["c1", "c2", "c3", "w1"].map((name) => [name, INITIAL_SETTINGS]));

/** The plan depends only on the seed, not on the results of its steps. */
export function generatePlan(seed: number, count: number): Step[] {
    const random = new TrialRandom({ seed });
    const steps: Step[] = [];
    let program = INITIAL_PROGRAM;
    while (steps.length < count) {
        const next = nextStep(random, program);
        program = next.program;
        steps.push({ ...next, fault: drawFault(random) });
    }
    return steps;
}

function nextStep(random: TrialRandom, before: Program): Omit<Step, "fault"> {
    const controllers = CONTROLLERS.filter((name) => before.has(name));
    const blank = [
        ...CONTROLLERS.filter((name) => !before.has(name) && controllers.length < MAX_CONTROLLERS),
        ...WORKERS.filter((name) => !before.has(name)),
    ];
    const program = new Map(before);
    const node = random.pick([...before.keys()]);
    const settings = before.get(node) ?? INITIAL_SETTINGS;
    // Each operation has a range of this number. If an operation is impossible, the next one takes its range.
    const choice = random.next();
    if (choice < 0.3 && blank.length > 0) {
        const added = random.pick(blank);
        return { operation: "create", node: added, program: program.set(added, INITIAL_SETTINGS) };
    }
    if (choice < 0.5 && (WORKERS.includes(node) || controllers.length > 1)) {
        program.delete(node);
        return { operation: "delete", node, program };
    }
    if (choice < 0.65) return { operation: "replace", node, program: withNodeReplaced(random, program, node) };
    if (choice < 0.8) return { operation: "rebuild", node, program };
    if (choice < 0.9) return { operation: "refresh", node, program };
    const change = random.chance(0.5) ? { debug: !settings.debug } : { zone: random.word(2) };
    return { operation: "update", node, program: program.set(node, { ...settings, ...change }) };
}

/** Replaces the node on its own machine or on another machine. */
function withNodeReplaced(random: TrialRandom, program: Map<string, Settings>, node: string): Program {
    const spare = CONTROLLERS.find((name) => !program.has(name));
    const settings = program.get(node) ?? INITIAL_SETTINGS;
    if (spare === undefined || WORKERS.includes(node) || random.chance(0.5)) {
        return program.set(node, { ...settings, generation: settings.generation + 1 });
    }
    program.delete(node);
    return program.set(spare, settings);
}

function drawFault(random: TrialRandom): Fault | undefined {
    const fault = {
        kind: random.pick(FAULTS),
        machine: random.pick([...CONTROLLERS, ...WORKERS]),
        afterStages: random.below(16),
        delaySeconds: random.below(6),
        durationSeconds: random.chance(0.8) ? 5 + random.below(60) : undefined,
    };
    return random.chance(0.6) ? fault : undefined;
}
