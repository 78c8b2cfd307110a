/** The valid edits of `--mode incidents`, each combined with an incident: a failure or Ctrl-C during its `up`. */
import { INCIDENTS } from "../faults/incidents";
import { type AttemptContext, reinstall, type RiskyEdit } from "./mistakes";
import { editComponent, machinesOf, type ProgramSpec, replaceHosts, withInputs } from "./program";

function replaceWorkers(program: ProgramSpec, { takeSpare }: AttemptContext): ProgramSpec {
    return replaceHosts(program, "pool", machinesOf(program), takeSpare);
}

/**
 * Returns undefined if `hosts` is an array of one controller. An array's addresses are its resource names, so the
 * provider needs one old entry to find the cluster.
 */
function replaceController(program: ProgramSpec, { random, takeSpare }: AttemptContext): ProgramSpec | undefined {
    const machines = machinesOf(program, "controlPlane");
    if (!program.controlPlane.namesResourcesByKey && machines.length <= 1) return undefined;
    return replaceHosts(program, "controlPlane", [random.pick(machines)], takeSpare);
}

const EDITS = Object.entries<(program: ProgramSpec, context: AttemptContext) => ProgramSpec | undefined>({
    "a new pool replaces the old one": (program, context) =>
        editComponent(replaceWorkers(program, context), "pool", { name: `pool${context.random.word(3)}` }),
    "a controller and all workers are replaced": (program, context) => {
        const next = replaceController(program, context);
        return next && replaceWorkers(next, context);
    },
    "the pool is reinstalled": (program, context) => reinstall(program, context, "pool"),
    "a controller is replaced and the workers get a flag": (program, context) => {
        const installFlags = [`--kubelet-extra-args=--max-pods=${100 + context.random.below(99)}`];
        return withInputs(replaceController(program, context) ?? program, "pool", { installFlags });
    },
    "the pool shrinks to one new worker": (program, { takeSpare }) =>
        editComponent(program, "pool", { hosts: [{ key: "only", machine: takeSpare("pool") }] }),
});

/**
 * Every edit with every incident. The list cycles through the edits and the incidents at once, so that consecutive
 * entries differ in both. That yields every combination as long as the two counts are coprime.
 */
export const DISRUPTED_EDITS: readonly RiskyEdit[] = INCIDENTS.flatMap(() => EDITS).map(([title, change], index) => {
    const incident = INCIDENTS[index % INCIDENTS.length] ?? "Ctrl-C";
    return {
        title: `${title}, but ${incident}`,
        apply: (before, context) => {
            const program = change(before, context);
            return program && { program, incident, correction: program };
        },
    };
});
