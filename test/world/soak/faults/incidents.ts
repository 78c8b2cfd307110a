/** Disrupts the `pulumi up` of a correct program change, and checks that the damage does not spread to further nodes. */
import type { Editor } from "../edits/editor";
import { entriesOf, type HostEntry, machinesOf, type ProgramSpec } from "../edits/program";
import { NoFurtherDamage } from "../invariants/no-further-damage";
import { blockDrain, failInstall, type Repair } from "./temporary";

/** "A machine fails" means that Pulumi cannot create a new node's VM, and therefore skips that node's resource. */
export const INCIDENTS = ["a machine fails", "a join fails", "a drain fails", "Ctrl-C"] as const;
export type Incident = (typeof INCIDENTS)[number];

const MAX_WRITES_BEFORE_CANCEL = 25;

/** Runs `pulumi up` to go from `deployedProgram` to `editor.program`, and causes the incident during that run. */
export async function upWithIncident(
    editor: Editor,
    deployedProgram: ProgramSpec,
    incident: Incident,
    { continueOnError }: { readonly continueOnError: boolean },
): Promise<void> {
    const { trial, cluster } = editor;
    const { sim, stack, random, checker } = trial;
    const oldEntries = entriesOf(deployedProgram);
    const newEntries = entriesOf(editor.program);
    const resourceNameOf = ({ component, machine, resource }: HostEntry): string =>
        component.namesResourcesByKey ? resource : `${component.name}-${cluster.hostOf(machine)}`;
    // The provider cannot hold back the restart of a node that does not depend on a failed machine.
    const allowsRestarts = incident === "a machine fails";
    const noFurtherDamage = new NoFurtherDamage(checker, oldEntries, resourceNameOf, { allowsRestarts });
    const added = newEntries.filter(({ machine }) => !machinesOf(deployedProgram).includes(machine));
    const victim = added.length > 0 ? random.pick(added) : undefined;
    let skipped: HostEntry[] = [];
    let endIncident: Repair | undefined;
    if (incident === "a machine fails" && victim !== undefined) {
        // The inputs of every controller include the addresses of all controllers, so Pulumi skips all of them.
        const isController = victim.kind === "controlPlane";
        skipped = isController ? newEntries.filter(({ kind }) => kind === "controlPlane") : [victim];
        // The provider does not learn that a machine has failed. It sees only that a node of that kind has not joined.
        noFurtherDamage.offLimitsNodes = oldEntries.filter(({ kind }) => isController || kind === "pool");
    } else if (incident === "a join fails") {
        endIncident = failInstall(sim.getHost((victim ?? random.pick(newEntries)).machine));
    } else if (incident === "a drain fails") {
        endIncident = blockDrain(sim.getHost(random.pick(machinesOf(deployedProgram, "pool"))), sim);
    } else if (incident === "Ctrl-C") {
        const cancel = (): void => {
            stack.cancel();
            noFurtherDamage.markPendingNodesOffLimits();
        };
        const writeCount = 1 + random.below(MAX_WRITES_BEFORE_CANCEL);
        endIncident = trial.atNthEvent(writeCount, ({ kind }) => kind === "api-write", cancel);
    }
    const stopChecking = checker.add(noFurtherDamage);
    const onFailure = (): void => noFurtherDamage.markPendingNodesOffLimits();
    await editor.up(incident, { continueOnError, onFailure, withoutMachine: skipped.map(resourceNameOf) });
    stopChecking();
    endIncident?.();
    if (noFurtherDamage.offLimitsNodes !== undefined)
        trial.recordTestedCase(incident + (continueOnError ? " under --continue-on-error" : ""));
}
