import { isDeepStrictEqual } from "node:util";
import { RESOURCES, type SimEvent, type Simulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import { entriesOf, type Entry, KINDS, type ProgramText } from "./slip-program";

/** Checks that a run destroys only what its program asks for. Reads the simulation and the program's text, never the provider. */
export class SlipInvariants {
    /** For each machine that has joined, the entry that it joined under. */
    private readonly joined = new Map<string, Entry>();
    /** The entries of the joined machines that the current run has reset. */
    private erased: Entry[] = [];
    /** Machines that had joined before the current run. */
    private established = new Set<string>();
    private voters: number;

    constructor(
        private readonly sim: Simulation,
        private text: ProgramText,
        private readonly violations: string[],
    ) {
        this.voters = sim.cluster.etcd.voters.length;
        this.noteJoins();
    }

    beforeRun(text: ProgramText): void {
        this.text = text;
        this.erased = [];
        this.established = new Set(this.joined.keys());
    }

    saw({ kind, what, host = "" }: SimEvent): void {
        if (kind === "etcd") this.checkVoters();
        const old = this.joined.get(host);
        if (kind !== "host" || what !== "reset" || old === undefined) return;
        this.joined.delete(host);
        this.erased.push(old);
        this.checkListedHost(old);
    }

    /** Call once the cluster has settled. */
    afterRun(): void {
        this.noteJoins();
        const { isDeleted, onDestroy } = this.text;
        if (!this.sim.cluster.etcd.works && !(isDeleted === true && onDestroy === "reset"))
            this.violations.push("the cluster was destroyed, although the program did not ask for it");
        if (this.sim.world.clusters.length > 1) this.violations.push("a second cluster was created");
        for (const kind of KINDS) this.checkSuccessors(kind);
    }

    private checkVoters(): void {
        const { minControllers = 0, isDeleted } = this.text;
        const { length } = this.sim.cluster.etcd.voters;
        if (length < this.voters && length < minControllers && isDeleted !== true)
            this.violations.push(`voters went from ${this.voters} to ${length} with minControllers: ${minControllers}`);
        this.voters = length;
    }

    private checkListedHost({ machine, resource, component }: Entry): void {
        const listed = entriesOf(this.text).find((entry) => entry.machine === machine);
        if (listed === undefined) return;
        const { installation, failsPreflight, mistake } = listed.component;
        const isReplaced = listed.resource === resource && !isDeepStrictEqual(installation, component.installation);
        if (!isReplaced || mistake !== undefined) {
            this.violations.push(`${machine} was reset, although the program lists it as ${listed.resource}`);
        } else if (failsPreflight === true) {
            this.violations.push(`${machine} was reset for a successor that cannot pass its preflight`);
        } else if (listed.kind === "pool") {
            this.checkUnavailable();
        }
    }

    private checkUnavailable(): void {
        const { maxUnavailable = Infinity, pool } = this.text;
        const out = pool.hosts
            .map(([, machine]) => machine)
            // In place, a worker that an earlier run left out can only be repaired after those ahead of it.
            .filter((machine) => pool.strategy !== "in-place" || this.established.has(machine))
            .filter((machine) => !this.isHealthy(machine));
        if (out.length > maxUnavailable)
            this.violations.push(`${out.join(", ")} were out at once with maxUnavailable: ${maxUnavailable}`);
    }

    /** A successor is the same resource on another machine, or else any new host of the same component. */
    private checkSuccessors(kind: Entry["kind"]): void {
        const entries = entriesOf(this.text);
        const own = entries.filter((entry) => entry.kind === kind);
        const hasFailed = ({ machine }: Entry): boolean => !this.joined.has(machine);
        const dropped = this.erased.filter(
            (old) => old.kind === kind && !entries.some(({ machine }) => machine === old.machine),
        );
        const unmatched = dropped.filter((old) => {
            const successor = own.find(({ resource }) => resource === old.resource);
            if (successor !== undefined && hasFailed(successor)) this.reportSuccessors([old], [successor]);
            return successor === undefined;
        });
        const added = own.filter(({ machine }) => !this.established.has(machine));
        const failed = added.filter(hasFailed);
        // An earlier run may have joined some successors, so each failed one only requires one predecessor to stay.
        const staying = [...this.joined.values()].filter(
            (old) => old.kind === kind && !entries.some(({ machine }) => machine === old.machine),
        );
        if (unmatched.length > 0 && staying.length < failed.length) this.reportSuccessors(unmatched, failed);
    }

    private reportSuccessors(predecessors: readonly Entry[], successors: readonly Entry[]): void {
        const [gone, failed] = [predecessors, successors].map((all) => all.map(({ machine }) => machine).join(", "));
        this.violations.push(`healthy ${gone} was reset, although its successor ${failed} failed to join`);
    }

    private noteJoins(): void {
        for (const entry of entriesOf(this.text)) {
            if (!this.joined.has(entry.machine) && this.isHealthy(entry.machine)) this.joined.set(entry.machine, entry);
        }
    }

    private isHealthy(machine: string): boolean {
        const { etcd, store } = this.sim.cluster;
        const { address, kubeletName, units } = this.sim.find(machine);
        if (etcd.voters.some(({ id, peerAddress }) => peerAddress === address && etcd.isAlive(id))) return true;
        return units.daemon !== undefined && isReady(store.get(RESOURCES.nodes, kubeletName ?? "")?.status);
    }
}
