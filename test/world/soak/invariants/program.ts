/** The invariants that a run destroys only what its program asks for. */
import { isDeepStrictEqual } from "node:util";
import { hasLiveMember, memberAt } from "../../engine/queries";
import { RESOURCES, type SimEvent } from "../../sim";
import { isReady } from "../../sim/k0s/kubelet";
import type { Checker, Invariant } from "../checker";
import { entriesOf, type Entry, KINDS, type ProgramSpec } from "../edits/program";

export class ProgramInvariants implements Invariant {
    /** The program entry under which each machine has joined. */
    private readonly joined = new Map<string, Entry>();
    /** The entries of the joined machines that the current run has reset. */
    private erased: Entry[] = [];
    /** The machines that had joined before the current run. */
    private established = new Set<string>();
    private voters: number;

    /** `editor.program` is the program of the current run. */
    constructor(
        private readonly checker: Checker,
        private readonly editor: { readonly program: ProgramSpec },
    ) {
        this.voters = checker.sim.cluster.etcd.voters.length;
        this.noteJoins();
    }

    beforeCommand(): void {
        this.erased = [];
        this.established = new Set(this.joined.keys());
    }

    onEvent({ kind, detail, host = "" }: SimEvent): void {
        if (kind === "etcd") this.checkVoters();
        const old = this.joined.get(host);
        if (kind !== "host" || detail !== "reset" || old === undefined) return;
        this.joined.delete(host);
        this.erased.push(old);
        this.checkListedHost(old);
    }

    afterSettling(): void {
        this.noteJoins();
        const { isDeleted, onDestroy } = this.editor.program;
        if (!this.checker.sim.cluster.etcd.isAvailable && !(isDeleted === true && onDestroy === "reset"))
            this.checker.report("the cluster was destroyed, although the program did not ask for it");
        if (this.checker.sim.world.clusters.length > 1) this.checker.report("a second cluster was created");
        for (const kind of KINDS) this.checkSuccessors(kind);
    }

    private checkVoters(): void {
        const { minControllers = 0, isDeleted } = this.editor.program;
        const { length } = this.checker.sim.cluster.etcd.voters;
        if (length < this.voters && length < minControllers && isDeleted !== true)
            this.checker.report(`voters went from ${this.voters} to ${length} with minControllers: ${minControllers}`);
        this.voters = length;
    }

    private checkListedHost({ machine, resource, component }: Entry): void {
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
        const out = pool.hosts
            .map(([, machine]) => machine)
            // In an in-place replacement, a worker that an earlier run left unavailable must wait for the workers ahead of it.
            .filter((machine) => pool.strategy !== "in-place" || this.established.has(machine))
            .filter((machine) => !this.isHealthy(machine));
        if (out.length > maxUnavailable)
            this.checker.report(`${out.join(", ")} were unavailable at once with maxUnavailable: ${maxUnavailable}`);
    }

    /** A successor is the same resource on another machine, or else any new host of the same component. */
    private checkSuccessors(kind: Entry["kind"]): void {
        const entries = entriesOf(this.editor.program);
        const own = entries.filter((entry) => entry.kind === kind);
        const hasFailed = ({ machine }: Entry): boolean => !this.joined.has(machine);
        const isDropped = (old: Entry): boolean =>
            old.kind === kind && !entries.some(({ machine }) => machine === old.machine);
        const unmatched = this.erased.filter(isDropped).filter((old) => {
            const successor = own.find(({ resource }) => resource === old.resource);
            if (successor !== undefined && hasFailed(successor)) this.reportSuccessors([old], [successor]);
            return successor === undefined;
        });
        const added = own.filter(({ machine }) => !this.established.has(machine));
        const failed = added.filter(hasFailed);
        // An earlier run may have joined some successors, so each failed successor requires only one predecessor to stay.
        const staying = [...this.joined.values()].filter(isDropped);
        if (unmatched.length > 0 && staying.length < failed.length) this.reportSuccessors(unmatched, failed);
    }

    private reportSuccessors(predecessors: readonly Entry[], successors: readonly Entry[]): void {
        const [gone, failed] = [predecessors, successors].map((all) => all.map(({ machine }) => machine).join(", "));
        this.checker.report(`healthy ${gone} was reset, although its successor ${failed} failed to join`);
    }

    private noteJoins(): void {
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
