/** Disrupts the run of a valid edit, and checks that the damage does not spread to further nodes. */
import type { Editor } from "../edits/editor";
import { entriesOf, type Entry, machinesOf, type ProgramSpec } from "../edits/program";
import { Containment } from "../invariants/containment";
import { blockDrain, failInstall, type Repair } from "./temporary";

/** "A machine fails" means that Pulumi cannot create a new node's VM, and therefore skips that node's resource. */
export const INCIDENTS = ["a machine fails", "a join fails", "a drain fails", "Ctrl-C"] as const;
export type Incident = (typeof INCIDENTS)[number];

const MAX_WRITES_BEFORE_CANCEL = 25;

/** Runs the editor's program during the incident. `before` is the program that the cluster has reached. */
export async function upWithIncident(
    editor: Editor,
    before: ProgramSpec,
    incident: Incident,
    continueOnError: boolean,
): Promise<void> {
    const { trial, cluster } = editor;
    const { sim, stack, random, checker } = trial;
    const [old, entries] = [entriesOf(before), entriesOf(editor.program)];
    const nameOf = ({ component, machine, resource }: Entry): string =>
        component.isKeyed ? resource : `${component.name}-${cluster.hostOf(machine)}`;
    // The provider cannot hold back the restart of a node that does not depend on a failed machine.
    const containment = new Containment(checker, old, nameOf, incident === "a machine fails");
    const added = entries.filter(({ machine }) => !machinesOf(before).includes(machine));
    const victim = added.length > 0 ? random.pick(added) : undefined;
    let skipped: Entry[] = [];
    let repair: Repair | undefined;
    if (incident === "a machine fails" && victim !== undefined) {
        // The inputs of every controller include the addresses of all controllers, so Pulumi skips all of them.
        skipped = victim.kind === "plane" ? entries.filter(({ kind }) => kind === "plane") : [victim];
        // The provider does not learn that a machine has failed. It sees only that a node of that kind has not joined.
        containment.spared = old.filter(({ kind }) => victim.kind === "plane" || kind === "pool");
    } else if (incident === "a join fails") {
        repair = failInstall(sim.getHost((victim ?? random.pick(entries)).machine));
    } else if (incident === "a drain fails") {
        repair = blockDrain(sim.getHost(random.pick(machinesOf(before, "pool"))), sim);
    } else if (incident === "Ctrl-C") {
        const cancel = (): void => {
            stack.cancel();
            containment.spareWaitingNodes();
        };
        repair = trial.at(1 + random.below(MAX_WRITES_BEFORE_CANCEL), ({ kind }) => kind === "api-write", cancel);
    }
    const stopChecking = checker.add(containment);
    const onFailure = (): void => containment.spareWaitingNodes();
    await editor.up(incident, { continueOnError, onFailure, withoutMachine: skipped.map(nameOf) });
    stopChecking();
    repair?.();
    if (containment.spared !== undefined) trial.cover(incident + (continueOnError ? " under --continue-on-error" : ""));
    // The error of a failed delete advises a refresh.
    await stack.refresh();
}
