/** Every disruption, crossed with every refusal and every kind of damage (safety.md 36). */
import assert from "node:assert/strict";
import type { SimHost, Simulation } from "../../world/sim";
import type { FleetProgram, RolloutCase } from "../../world/engine/fleet";
import {
    addSystemPods,
    assertRolledOut,
    type Damage,
    DAMAGES,
    DISRUPTIONS,
    harmOnInterruption,
    type Inputs,
    isInterruption,
} from "../../world/engine/harm";

const RUNS = ["the first run", "retry 1", "retry 2", "retry 3"];
const [CONTROLLERS, WORKERS] = [
    ["c1", "c2", "c3"],
    ["w1", "w2", "w3"],
];
const all = { timeouts: { ready: 40 } };

interface Row extends Pick<RolloutCase, "title" | "start" | "isUnbalanced" | "isOnWire"> {
    readonly names: readonly string[];
    readonly program: (sim: Simulation, more?: Inputs) => Partial<FleetProgram>;
}

const ON_WORKERS: readonly Row[] = [
    ...Object.entries(DISRUPTIONS).map(([title, inputs]): Row => ({
        title: `${title} on workers`,
        start: { controllers: ["c1"], workers: WORKERS, all },
        names: WORKERS,
        program: (sim, more) => ({
            pool: { ...inputs(sim), ...more },
            ...(title === "an upgrade" && { plane: inputs(sim) }),
        }),
    })),
    {
        title: "a redirect of workers",
        start: { controllers: ["c1"], workers: WORKERS, all },
        isUnbalanced: true,
        names: WORKERS,
        program: (_, more) => ({ controllers: ["c2"], pool: { ...more } }),
    },
];

const ON_CONTROLLERS = Object.entries(DISRUPTIONS).map(([title, inputs]): Row => ({
    title: `${title} on controllers`,
    start: { controllers: CONTROLLERS, all },
    names: CONTROLLERS,
    program: (sim, more) => ({ plane: { ...inputs(sim), ...more } }),
}));

interface Obstacle {
    readonly error: RegExp;
    readonly inputs?: Inputs;
    readonly prepare?: (host: SimHost) => void;
    readonly isForControllers?: true;
}

const REFUSALS: readonly Obstacle[] = [
    {
        error: /would overwrite files/,
        inputs: { files: { "/etc/a.conf": { content: "ours" } } },
        prepare: ({ files }) => files.write("/etc/a.conf", "foreign"),
    },
    { error: /unknown flag/, inputs: { installFlags: ["--unknown"] } },
    {
        error: /neither .* needs-restarting/,
        inputs: { maintenance: { id: "1", reboot: "if-required" } },
        prepare: (host) => (host.canReportRebootRequired = false),
    },
    {
        error: /refer to missing files/,
        inputs: { k0sConfig: { spec: { api: { extraArgs: { "audit-policy-file": "/etc/missing.yaml" } } } } },
        isForControllers: true,
    },
    { error: /was renamed/, prepare: (host) => (host.hostName = `ip-${host.name}`) },
];

function refusedCase({ names, program, ...row }: Row): RolloutCase {
    return {
        ...row,
        title: `refuses ${row.title} before any drain or stop, for every reason and in every retry @long`,
        async play(fleet) {
            const { sim } = fleet;
            // Commands may create the missing file, so turn-cases.ts covers that refusal after them.
            const refusesConfig = names === CONTROLLERS && !row.title.includes("commands");
            for (const { error, inputs, prepare } of REFUSALS.filter(
                ({ isForControllers }) => refusesConfig || !isForControllers,
            )) {
                for (const name of names) prepare?.(sim.getHost(name));
                for (const run of RUNS)
                    assert.match(await fleet.tryUp(program(sim, inputs)), error, `${String(error)}, ${run}`);
                const touched = sim.events.filter((event) => {
                    const cordoned = event.values?.["body"]?.includes('"unschedulable":true')
                        ? /nodes\/(\w+)/.exec(event.detail)?.[1]
                        : undefined;
                    return names.includes((isInterruption(event) ? event.host : cordoned) ?? "");
                });
                assert.deepEqual(touched, [], String(error));
            }
        },
    };
}

function damageCase({ names, program, ...row }: Row, [what, damage]: [string, Damage], isLong: boolean): RolloutCase {
    return {
        ...row,
        title: `stops ${row.title} at the first node on which ${what}, until that is fixed${isLong ? " @long" : ""}`,
        async play(fleet) {
            const { sim } = fleet;
            addSystemPods(sim);
            // Pulumi itself stops after a failure of the first controller.
            const harmed = harmOnInterruption(
                sim,
                names.filter((name) => name !== "c1"),
                damage,
            );
            for (const [at, run] of RUNS.entries()) {
                if (at === 2) await fleet.stack.refresh();
                const errors = await fleet.tryUp(program(sim));
                assert.match(errors, damage.error, `${run}: ${errors || "succeeded"}`);
                assert.equal(harmed.length, 1, `${run} harmed ${harmed.join()}`);
            }
            sim.onEvent(undefined);
            damage.set(sim.getHost(harmed.join()), false, sim);
            await fleet.up(program(sim));
            await assertRolledOut(fleet, program(sim));
        },
    };
}

/** Controllers share the workers' proof, so each kind of damage meets one of their disruptions. The soak draws the other pairs. */
export const TABLE_CASES: readonly RolloutCase[] = [
    ...[...ON_WORKERS, ...ON_CONTROLLERS].map(refusedCase),
    ...Object.entries<Damage>(DAMAGES).flatMap((damage, column) => [
        ...ON_WORKERS.map((row, at) =>
            damageCase({ ...row, isOnWire: column === 0 }, damage, at !== 1 || column !== 0),
        ),
        ...ON_CONTROLLERS.filter((_, at) => at === column % ON_CONTROLLERS.length).map((row) =>
            damageCase({ ...row, isOnWire: column < ON_CONTROLLERS.length }, damage, true),
        ),
    ]),
];
