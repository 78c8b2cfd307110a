/** The invariants that a run destroys only what its program asks for. */
import { isDeepStrictEqual } from "node:util";
import { isErasure } from "../../engine/events";
import { hasLiveMember, memberAt } from "../../engine/queries";
import { RESOURCES, type SimEvent } from "../../sim";
import { isReady } from "../../sim/k0s/kubelet";
import type { Checker, Invariant } from "../checker";
import { entriesOf, type HostEntry, KINDS, type ProgramSpec } from "../edits/program";

export class ProgramInvariants implements Invariant {
    /** The program entry under which each machine has joined. */
    private readonly joined = new Map<string, HostEntry>();
    /** The entries of the joined machines that the current run has reset. */
    private erased: HostEntry[] = [];
    /** The machines that had joined before the current run. */
    private established = new Set<string>();
    private voterCount: number;

    /** `editor.program` is the program of the current run. */
    constructor(
        private readonly checker: Checker,
        private readonly editor: { readonly program: ProgramSpec },
    ) {
        this.voterCount = checker.sim.cluster.etcd.voters.length;
        this.recordJoins();
    }

    beforeCommand(): void {
        this.erased = [];
        this.established = new Set(this.joined.keys());
    }

    onEvent(event: SimEvent): void {
        const { kind, host = "" } = event;
        if (kind === "etcd") this.checkVoters();
        const oldEntry = this.joined.get(host);
        if (!isErasure(event) || oldEntry === undefined) return;
        this.joined.delete(host);
        this.erased.push(oldEntry);
        this.checkListedHost(oldEntry);
    }

    afterSettling(): void {
        this.recordJoins();
        const { isDeleted, onDestroy } = this.editor.program;
        if (!this.checker.sim.cluster.etcd.isAvailable && !(isDeleted === true && onDestroy === "reset"))
            this.checker.report("the cluster was destroyed, although the program did not ask for it");
        if (this.checker.sim.world.clusters.length > 1) this.checker.report("a second cluster was created");
        for (const kind of KINDS) this.checkSuccessors(kind);
    }

    private checkVoters(): void {
        const { minControllers = 0, isDeleted } = this.editor.program;
        const before = this.voterCount;
        const after = this.checker.sim.cluster.etcd.voters.length;
        if (after < before && after < minControllers && isDeleted !== true)
            this.checker.report(`voters went from ${before} to ${after} with minControllers: ${minControllers}`);
        this.voterCount = after;
    }

    /** A host that the program still lists may be reset only for a delete-first replacement that can succeed. */
    private checkListedHost({ machine, resource, component }: HostEntry): void {
        const listed = entriesOf(this.editor.program).find((entry) => entry.machine === machine);
        if (listed === undefined) return;
        const { installation, failsPreflight, mistake } = listed.component;
        const isReplaced = listed.resource === resource && !isDeepStrictEqual(installation, component.installation);
        if (!isReplaced || mistake !== undefined) {
            this.checker.report(`${machine} was reset, although the program lists it as ${listed.resource}`);
        } else if (failsPreflight === true) {
            this.checker.report(`${machine} was reset for a successor that cannot pass its preflight`);
        } else if (listed.kind === "pool") {
            this.checkUnavailable();
        }
    }

    private checkUnavailable(): void {
        const { maxUnavailable = Infinity, pool } = this.editor.program;
        const unavailable = pool.hosts
            .map(({ machine }) => machine)
            // In an in-place replacement, a worker that an earlier run left unavailable must wait for the workers ahead of it.
            .filter((machine) => pool.strategy !== "in-place" || this.established.has(machine))
            .filter((machine) => !this.isHealthy(machine));
        const violation = `${unavailable.join(", ")} were unavailable at once with maxUnavailable: ${maxUnavailable}`;
        this.checker.require(unavailable.length <= maxUnavailable, violation);
    }

    /** A successor is the same resource on another machine, or else any new host of the same component. */
    private checkSuccessors(kind: HostEntry["kind"]): void {
        const entries = entriesOf(this.editor.program);
        const componentEntries = entries.filter((entry) => entry.kind === kind);
        const hasFailed = ({ machine }: HostEntry): boolean => !this.joined.has(machine);
        const isDropped = (oldEntry: HostEntry): boolean =>
            oldEntry.kind === kind && !entries.some(({ machine }) => machine === oldEntry.machine);
        const unmatched: HostEntry[] = [];
        for (const oldEntry of this.erased.filter(isDropped)) {
            const successor = componentEntries.find(({ resource }) => resource === oldEntry.resource);
            if (successor === undefined) unmatched.push(oldEntry);
            else if (hasFailed(successor)) this.reportSuccessors([oldEntry], [successor]);
        }
        const added = componentEntries.filter(({ machine }) => !this.established.has(machine));
        const failed = added.filter(hasFailed);
        // An earlier run may have joined some successors, so each failed successor requires only one predecessor to stay.
        const staying = [...this.joined.values()].filter(isDropped);
        if (unmatched.length > 0 && staying.length < failed.length) this.reportSuccessors(unmatched, failed);
    }

    private reportSuccessors(predecessors: readonly HostEntry[], successors: readonly HostEntry[]): void {
        const names = (entries: readonly HostEntry[]): string => entries.map(({ machine }) => machine).join(", ");
        const reason = `its successor ${names(successors)} failed to join`;
        this.checker.report(`healthy ${names(predecessors)} was reset, although ${reason}`);
    }

    private recordJoins(): void {
        for (const entry of entriesOf(this.editor.program)) {
            if (!this.joined.has(entry.machine) && this.isHealthy(entry.machine)) this.joined.set(entry.machine, entry);
        }
    }

    private isHealthy(machine: string): boolean {
        const { sim } = this.checker;
        const host = sim.getHost(machine);
        if (hasLiveMember(host, sim) && memberAt(host, sim)?.learner === false) return true;
        const node = sim.cluster.store.get(RESOURCES.nodes, host.kubeletName ?? "");
        return host.units.daemon !== undefined && isReady(node?.status);
    }
}
