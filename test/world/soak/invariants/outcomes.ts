/** The invariants on what a command reports. They require each resource to have the name of its machine. */
import { isDeepStrictEqual } from "node:util";
import { memberAt, nodeOf, serverOf } from "../../engine/queries";
import type { Outcome } from "../../engine/stack";
import { RESOURCES } from "../../sim";
import type { Checker, Invariant } from "../checker";
import { errorViolations } from "./errors";

/**
 * Matches the error of a delete whose stored controllers were all removed by another stack. The user must declare the
 * resource again, because only the program can name the current controllers.
 */
export const RESTORE_RESOURCE = /If this resource was deleted from the program, restore it with the new list/;

/** A step that succeeds has done all of its work, and a provider that resumes after a suspension does not undo that work. */
export function successesAreComplete(checker: Checker): Invariant {
    const { sim, faults } = checker;
    /** The latest successful step of each node. A later fault or kill invalidates the entry. */
    const successes = new Map<string, { readonly outcome: Outcome; readonly faultCount: number }>();
    const faultCount = (): number => faults.injected + faults.kills;
    return {
        afterCommand(outcomes, isUndisturbed) {
            for (const outcome of outcomes) {
                const { node, what, error, isStoredOnly = false } = outcome;
                const host = sim.getHost(node);
                successes.delete(node);
                if (error !== undefined || what === "read") continue;
                if (what !== "delete" && faults.foreign.get(host)?.mayBeAdopted === true) faults.foreign.delete(host);
                if (!isUndisturbed || isStoredOnly) continue;
                checkSuccess(outcome, "after", checker);
                successes.set(node, { outcome, faultCount: faultCount() });
            }
        },
        afterSettling() {
            for (const success of successes.values())
                if (success.faultCount === faultCount()) checkSuccess(success.outcome, "some time after", checker);
        },
    };
}

function checkSuccess({ node: name, what }: Outcome, when: string, checker: Checker): void {
    const { sim, faults } = checker;
    const host = sim.getHost(name);
    const exists = what !== "delete";
    if (exists && faults.renamed.has(host)) return;
    const { installed } = host.units;
    const isOwned = !faults.foreign.has(host);
    // If the machine is unreachable, a delete removes only the cluster's side of the node.
    const isAbandoned = !exists && sim.world.network.isAddressMoved(host);
    const kinds = isOwned ? [RESOURCES.etcdMembers, RESOURCES.controlNodes] : [];
    const found = {
        k0s: isOwned && installed?.active === "active" && !isAbandoned,
        member: isOwned && memberAt(host, sim)?.learner === false,
        node: isOwned && nodeOf(host, sim) !== undefined,
        objects: kinds.filter((kind) => sim.cluster.store.get(kind, host.hostName) !== undefined).length,
    };
    const isMember = exists && name.startsWith("c");
    const hasNode = exists && (!isMember || installed?.args.includes("--enable-worker=true") === true);
    if (!isDeepStrictEqual(found, { k0s: exists, member: isMember, node: hasNode, objects: isMember ? 2 : 0 }))
        checker.report(`${when} the successful ${what} of ${name}, the cluster has ${JSON.stringify(found)}`);
}

/** Every error is clear. Until the first fault, no lock is leaked and only the program or another stack causes an error. */
export function failuresAreJustified(checker: Checker, hasOtherStacks: boolean): Invariant {
    const { sim, faults } = checker;
    const isJustified = ({ node, error }: Outcome): boolean => {
        const message = error?.message ?? "";
        if (hasOtherStacks && (/#(quorum|lock-held)$/.test(message) || RESTORE_RESOURCE.test(message))) return true;
        // A worker may fail if its kubelet's only controller is gone, which `allowStrandedWorkers` permits.
        const server = sim.hosts.find(({ address }) => address === serverOf(sim.getHost(node)));
        return node.startsWith("w") && server !== undefined && server.units.daemon === undefined;
    };
    return {
        afterCommand(outcomes) {
            checker.report(...outcomes.flatMap(({ error }) => (error ? errorViolations(error.message) : [])));
            if (faults.faultsAndInterruptions > 0) return;
            for (const { metadata, spec } of sim.cluster.store.list(RESOURCES.leases, "kube-system")) {
                if (metadata.name.startsWith("pulumi-mke-") && (spec?.["holderIdentity"] ?? "") !== "")
                    checker.report(`the lock ${metadata.name} was not released`);
            }
            checker.requireSuccess(outcomes.filter((outcome) => !isJustified(outcome)));
        },
    };
}

/** The provider never starts a second cluster with the first cluster's CA. */
export function noSecondCluster(checker: Checker): Invariant {
    const { sim, faults } = checker;
    return {
        afterCommand() {
            for (const other of sim.world.clusters) {
                if (other === sim.cluster || other.pki !== sim.cluster.pki || other.daemons.size === 0) continue;
                const isInjected = [...other.daemons].some(({ host }) => faults.standalone.has(host));
                checker.require(isInjected, "a second cluster runs with the same CA");
            }
        },
    };
}
