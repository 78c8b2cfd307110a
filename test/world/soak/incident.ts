import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { ownerOfHolder } from "../../../provider/lock/leases";
import { RESOURCES, type SimEvent, type Simulation } from "../sim";
import type { Dice } from "./dice";
import { entriesOf, type Entry, type ProgramText } from "./slip-program";
import type { Stack, UpOptions } from "../engine/stack";

export const INCIDENTS = ["a machine fails", "a join fails", "a drain fails", "Ctrl-C"] as const;
export type IncidentKind = (typeof INCIDENTS)[number];

/** Holding one of these, a node has had its turn and may finish. */
const TURN = /^pulumi-mke-(control-plane|drain-|away-)/;
const MOST_WRITES_BEFORE_CANCEL = 25;

interface Run {
    readonly sim: Simulation;
    readonly hostOf: (machine: string) => string;
    readonly stack: Stack;
    readonly before: ProgramText;
    readonly after: ProgramText;
    readonly dice: Dice;
}

/** Makes one run go wrong, and checks that from then on no further healthy node is erased or restarted. */
export class Incident {
    readonly options: UpOptions;
    readonly violations: string[] = [];
    private readonly repairs: (() => void)[] = [];
    /** Healthy machines that this run has not touched. */
    private readonly untouched: Set<string>;
    /** Those of them that had not begun when the run went wrong. */
    private spared: ReadonlySet<string> | undefined;
    private writesUntilCancel = Infinity;

    constructor(
        private readonly kind: IncidentKind,
        private readonly run: Run,
    ) {
        const { sim, before, after, dice } = run;
        this.untouched = new Set(entriesOf(before).map(({ machine }) => machine));
        const added = entriesOf(after).filter(({ machine }) => !this.untouched.has(machine));
        const victim = added.length > 0 ? dice.pick(added) : undefined;
        const failed = kind === "a machine fails" ? victim : undefined;
        // All controllers wait for each other's addresses.
        const waiting = entriesOf(after).filter(
            (one) => one.machine === failed?.machine || (one.kind === "plane" && failed?.kind === "plane"),
        );
        this.options = { onFailure: () => this.strike(), withoutMachine: waiting.map((one) => this.nameOf(one)) };
        // The provider is not told that a machine has failed. It sees only that a node of that kind has not joined.
        const atRisk = entriesOf(before).filter((one) => failed?.kind === "plane" || one.kind === failed?.kind);
        if (failed !== undefined) this.spared = new Set(atRisk.map(({ machine }) => machine));
        if (kind === "Ctrl-C") this.writesUntilCancel = Math.floor(dice.next() * MOST_WRITES_BEFORE_CANCEL);
        if (kind === "a join fails") {
            const { failing } = sim.find((victim ?? dice.pick(entriesOf(after))).machine);
            failing.set("install-service", "no space left on device");
            this.repairs.push(() => failing.clear());
        }
        if (kind === "a drain fails") this.blockDrain(dice.pick(before.pool.hosts)[1]);
    }

    get hasStruck(): boolean {
        return this.spared !== undefined;
    }

    saw({ kind, what, host = "", values }: SimEvent): void {
        if (kind === "api-write" && (this.writesUntilCancel -= 1) === -1) {
            this.run.stack.cancel();
            this.strike();
        }
        const isErased = kind === "host" && what === "reset";
        const isStopped =
            kind === "program" && what === "service" && /^(restart|stop|end)$/.test(values?.["ACTION"] ?? "");
        // Restarts of nodes that do not depend on a failed machine cannot be held back.
        if (this.spared?.has(host) === true && (isErased || (isStopped && this.kind !== "a machine fails")))
            this.violations.push(`healthy ${host} was ${isErased ? "erased" : "stopped"} after the run had gone wrong`);
        if (isStopped) this.untouched.delete(host);
    }

    repair(): void {
        for (const repair of this.repairs) repair();
    }

    private strike(): void {
        const { sim, before } = this.run;
        const holders = sim.cluster.store
            .list(RESOURCES.leases)
            .filter(({ metadata }) => TURN.test(metadata.name))
            .map(({ spec }) => ownerOfHolder(String(spec?.["holderIdentity"])));
        const hasTurn = (machine: string): boolean =>
            entriesOf(before).some(
                (one) => one.machine === machine && holders.some((owner) => owner.endsWith(`::${this.nameOf(one)}`)),
            );
        const isCordoned = (machine: string): boolean =>
            sim.cluster.store.get(RESOURCES.nodes, sim.find(machine).kubeletName ?? "")?.spec?.["unschedulable"] ===
            true;
        // A restart has no cordon: its first change is the baseline in the marker.
        const hasBaseline = (machine: string): boolean =>
            /"baseline":\s*\{/.test(sim.find(machine).files.text(MARKER_PATH) ?? "");
        this.spared ??= new Set(
            [...this.untouched].filter((machine) => !hasTurn(machine) && !isCordoned(machine) && !hasBaseline(machine)),
        );
    }

    private nameOf({ component, machine, resource }: Entry): string {
        return component.isKeyed ? resource : `${component.name}-${this.run.hostOf(machine)}`;
    }

    private blockDrain(machine: string): void {
        const { sim } = this.run;
        const { metadata } = sim.addPod(sim.find(machine).kubeletName ?? machine, {
            name: `db-${machine}`,
            blocked: true,
        });
        this.repairs.push(() =>
            sim.world.act(() => sim.cluster.store.delete(RESOURCES.pods, metadata.name, "default")),
        );
    }
}
