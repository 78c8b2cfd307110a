/** The invariants on what a command reports. They require each resource to have the name of its machine. */
import { isDeepStrictEqual } from "node:util";
import { serviceActionOf } from "../../engine/events";
import {
    dataDirOf,
    isControllerName,
    isWorkerName,
    memberAt,
    nodeOf,
    runsKubelet,
    apiServerOf,
} from "../../engine/queries";
import type { Outcome } from "../../engine/stack";
import { RESOURCES, type SimHost, type Simulation } from "../../sim";
import { databasePath } from "../../sim/k0s/pki-files";
import type { Checker, Invariant } from "../checker";
import { errorViolations } from "./errors";

/**
 * Matches the error of a delete whose stored controllers were all removed by another stack. The user must declare the
 * resource again, because only the program can name the current controllers.
 */
export const RESTORE_RESOURCE = /If this resource was deleted from the program, restore it with the new list/;

/**
 * A step that succeeds has done all of its work, and a provider that resumes after a suspension does not undo that work.
 * An update must not run a repair that its `diff` could not announce, so the work of that repair is due in the next update.
 */
export function successesAreComplete(checker: Checker): Invariant {
    const { sim, faults } = checker;
    /** The latest successful step of each node. A later fault or kill invalidates the entry. */
    const successes = new Map<string, { readonly outcome: Outcome; readonly faultCount: number }>();
    const faultCount = (): number => faults.injections + faults.kills;
    return {
        afterCommand(outcomes, isUndisturbed) {
            for (const outcome of outcomes) {
                const { node, method, error, isStoredOnly = false, defersNewDrift = false } = outcome;
                const host = sim.getHost(node);
                successes.delete(node);
                if (error !== undefined || method === "read") continue;
                if (method !== "delete" && faults.foreignNodes.get(host)?.mayBeAdopted === true)
                    faults.foreignNodes.delete(host);
                if (!isUndisturbed || isStoredOnly || defersNewDrift) continue;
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

/** Compares the host and the cluster with what a successful step implies. `when` starts the violation's sentence. */
function checkSuccess({ node: name, method }: Outcome, when: string, checker: Checker): void {
    const { sim, faults } = checker;
    const host = sim.getHost(name);
    const exists = method !== "delete";
    if (exists && faults.renamedHosts.has(host)) return;
    const isOwned = !faults.foreignNodes.has(host);
    // If the machine is unreachable, a delete removes only the cluster's side of the node.
    const isAbandoned = !exists && sim.world.network.isAddressMoved(host);
    const controllerKinds = isOwned ? [RESOURCES.etcdMembers, RESOURCES.controlNodes] : [];
    const found = {
        k0s: isOwned && host.units.installed?.active === "active" && !isAbandoned,
        member: isOwned && memberAt(host, sim)?.learner === false,
        node: isOwned && nodeOf(host, sim) !== undefined,
        controllerObjects: controllerKinds.filter((kind) => sim.cluster.store.get(kind, host.hostName) !== undefined)
            .length,
    };
    const isMember = exists && isControllerName(name);
    const expected = {
        k0s: exists,
        member: isMember,
        node: exists && runsKubelet(host),
        controllerObjects: isMember ? 2 : 0,
    };
    if (!isDeepStrictEqual(found, expected))
        checker.report(`${when} the successful ${method} of ${name}, the cluster has ${JSON.stringify(found)}`);
}

/** Every error is clear. Until the first fault, no lock is leaked and only the program or another stack causes an error. */
export function failuresAreJustified(checker: Checker, stackCount: number): Invariant {
    const { sim, faults } = checker;
    const isJustified = ({ node, error }: Outcome): boolean => {
        const message = error?.message ?? "";
        if (stackCount > 1 && (/#(quorum|lock-held)$/.test(message) || RESTORE_RESOURCE.test(message))) return true;
        // A worker may fail if its kubelet's only controller is gone, which `allowStrandedWorkers` permits.
        const server = sim.hosts.find(({ address }) => address === apiServerOf(sim.getHost(node)));
        return isWorkerName(node) && server !== undefined && server.units.daemon === undefined;
    };
    return {
        afterCommand(outcomes) {
            checker.report(...outcomes.flatMap(({ error }) => (error ? errorViolations(error.message) : [])));
            if (faults.disruptions > 0) return;
            checker.report(...leakedLocks(sim));
            checker.requireSuccess(outcomes.filter((outcome) => !isJustified(outcome)));
        },
    };
}

export function leakedLocks({ cluster }: Simulation): string[] {
    return cluster.store
        .list(RESOURCES.leases, "kube-system")
        .filter(
            ({ metadata, spec }) => metadata.name.startsWith("pulumi-mke-") && (spec?.["holderIdentity"] ?? "") !== "",
        )
        .map(({ metadata }) => `the lock ${metadata.name} was not released`);
}

/**
 * The provider never starts a second cluster with the first cluster's CA. Nor does it start a voter that had lost its etcd
 * data before the command, because only the controller's seal would then prevent a second cluster.
 */
export function noSecondCluster(checker: Checker): Invariant {
    const { sim, faults } = checker;
    const isVoterWithoutData = (host: SimHost): boolean => {
        const member = memberAt(host, sim);
        // etcd lists a member without a name until the member has started.
        return member?.learner === false && member.name !== "" && !host.files.exists(databasePath(dataDirOf(host)));
    };
    let votersWithoutData: readonly SimHost[] = [];
    return {
        beforeCommand() {
            votersWithoutData = sim.hosts.filter(isVoterWithoutData);
        },
        onEvent(event) {
            const host = votersWithoutData.find(({ name }) => name === event.host);
            if (host !== undefined && ["start", "restart"].includes(serviceActionOf(event)))
                checker.require(!isVoterWithoutData(host), `${host.name} was started without its etcd data`);
        },
        afterCommand() {
            const sameCa = sim.world.clusters.filter(({ pki }) => pki === sim.cluster.pki);
            for (const cluster of sameCa) {
                if (cluster === sim.cluster || cluster.daemons.size === 0) continue;
                const isInjected = [...cluster.daemons].some(({ host }) => faults.standaloneHosts.has(host));
                checker.require(isInjected, "a second cluster runs with the same CA");
            }
        },
    };
}
