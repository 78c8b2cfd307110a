import type { Departures } from "../model/manifest";
import type { Bag } from "../model/bag";
import { KnownBackups } from "./backups";
import { InFlight } from "./in-flight";
import { KnownControllers } from "./known-controllers";
import { KnownWorkers } from "./known-workers";
import { namedUnreachable, Permissions, withCurrentSettings } from "./permissions";
import { Tokens } from "./tokens";
import { Program } from "./program";
import { SilentHosts } from "../basics/silent-hosts";
import { kindOf, type NodeInputs } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";
import { Rollout } from "./rollout";
import { Declarations } from "./declarations";
import { ReplacementTurns } from "./replacement-turns";
import { KnownDependents } from "./dependents";

/** A k0s binary that was copied to a host ahead of its join. */
interface PrefetchedBinary {
    readonly path: string;
    readonly machineId: string;
    readonly k0s: NodeInputs["k0s"];
    readonly remove: () => Promise<void>;
}

/**
 * What one process remembers from one operation to the next. Pulumi starts a process for each of its commands, so all of this is
 * about one `up`, `refresh` or `destroy`.
 */
export class Run {
    readonly controllers = new KnownControllers();
    readonly workers = new KnownWorkers();
    readonly backups = new KnownBackups();
    readonly tokens = new Tokens();
    readonly permissions = new Permissions();
    readonly program = new Program();
    readonly declarations = new Declarations();
    readonly turns = new ReplacementTurns();
    readonly dependents = new KnownDependents();
    /** By the owner of the node that will install it. */
    readonly prefetched = new Map<string, PrefetchedBinary>();
    readonly silent = new SilentHosts();
    readonly inFlight = new InFlight();
    private readonly rollouts = new Map<string | undefined, Rollout>();
    /**
     * Ids of clusters whose last controller was removed. It is the record for what the same `destroy` deletes later; for the last
     * controller itself, whose removal may be killed half-way, the record is in its machine's marker.
     */
    private readonly endedClusters = new Set<string>();

    /** The inputs that govern a removal: the stored ones, overridden by the current intent as far as it has reached this process. */
    removalInputs(node: NodeOutputs, stored: NodeInputs): NodeInputs {
        const own = this.permissions.addedTo(kindOf(node.role), stored);
        const component = this.program.droppedBy(node);
        const current = component === undefined ? own : withCurrentSettings(own, component.settings);
        const { owner } = this.declarations.resourceOf(node) ?? node;
        const { minControllers = current.cluster.minControllers } = component ?? this.program.componentOf(owner) ?? {};
        const inputs: NodeInputs = {
            ...current,
            cluster: { ...current.cluster, minControllers },
            // Another controller is the last one if the first was dead.
            ...(node.lifecycle?.resetsOnDestroy && { onLastController: "reset" }),
        };
        return this.permissions.isGranted(node) ? { ...inputs, onUnreachable: "remove-from-cluster" } : inputs;
    }

    departures(clusterId: string): Departures {
        const declared = this.declarations.groups().length === 0 ? [] : this.declarations.nodes();
        return { inFlight: this.inFlight.departingNodes(clusterId), declared, named: namedUnreachable() };
    }

    rolloutOf(clusterId: string | undefined): Rollout {
        const rollout = this.rollouts.get(clusterId) ?? new Rollout();
        this.rollouts.set(clusterId, rollout);
        return rollout;
    }

    clusterEnded(clusterId: string | undefined): void {
        if (clusterId !== undefined) this.endedClusters.add(clusterId);
    }

    hasEnded(clusterId: string | undefined): boolean {
        return clusterId !== undefined && this.endedClusters.has(clusterId);
    }

    /** Keeps what bags that Pulumi hands over (inputs or outputs) lead to. */
    remember(...bags: readonly Bag[]): void {
        bags.forEach((bag) => {
            this.controllers.remember(bag);
            this.workers.remember(bag);
            this.tokens.remember(bag);
        });
    }
}
