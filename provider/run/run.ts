import { addressesOf, isSameMachine, shareAddress } from "../model/addresses";
import type { Bag } from "../model/bag";
import type { HostFacts } from "../model/host";
import { KnownBackups } from "./backups";
import { Beside } from "./beside";
import { KnownControllers } from "./known-controllers";
import { KnownWorkers } from "./known-workers";
import { Permissions, withCurrentSettings } from "./permissions";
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
    readonly beside = new Beside();
    private readonly rollouts = new Map<string | undefined, Rollout>();
    /** Controllers that are being added. */
    readonly addingControllers = new Set<NodeInputs>();
    /**
     * Ids of clusters whose last controller was removed. It is the record for what the same `destroy` deletes later; for the last
     * controller itself, whose removal may be killed half-way, the record is in its machine's marker.
     */
    private readonly endedClusters = new Set<string>();
    /** Machines that join, by their ids: the cluster knows nothing yet of those that join at the same time. */
    private readonly joining = new Map<string, HostFacts>();

    /** The inputs that govern a removal: the stored ones, overridden by the current intent as far as it has reached this process. */
    removalInputs(node: NodeOutputs, stored: NodeInputs): NodeInputs {
        const own = this.permissions.addedTo(kindOf(node.role), stored);
        const component = this.program.droppedBy(node);
        const current = component === undefined ? own : withCurrentSettings(own, component.settings);
        const { owner } = this.declarations.resourceOf(node) ?? node;
        const { minControllers = current.cluster.minControllers } = component ?? this.program.componentOf(owner) ?? {};
        const inputs = { ...current, cluster: { ...current.cluster, minControllers } };
        return this.permissions.isGranted(node) ? { ...inputs, onUnreachable: "remove-from-cluster" } : inputs;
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

    /** Notes that this machine joins. Answers the address of another one with its id that joins in this run; undefined: none. */
    claimMachine(host: HostFacts): string | undefined {
        const known = this.joining.get(host.machineId);
        const isTwin = known !== undefined && !isSameMachine(known, host);
        if (isTwin) return known.address;
        if (host.machineId !== "") this.joining.set(host.machineId, host);
        return undefined;
    }

    /** One of these hosts has begun to join in this run. */
    hasBegunToJoin(hosts: readonly string[]): boolean {
        return [...this.joining.values()].some((host) => shareAddress(addressesOf(host), hosts));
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
