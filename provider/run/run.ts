import type { RunBackups } from "../model/backups";
import type { Departures } from "../model/manifest";
import type { Bag } from "../model/bag";
import { FailureLog } from "./failures";
import { InFlightOperations } from "./in-flight";
import { parseControllers, KnownControllers } from "./known-controllers";
import { mergeDrainSettings, unreachableHostsFromEnv, RemovalPermissions, withCurrentSettings } from "./permissions";
import { parseResourceId, Program } from "./program";
import { UnresponsiveHosts } from "../model/unresponsive-hosts";
import { nodeKindOf, type NodeInputs } from "../model/inputs";
import { inputsFromOutputs, type NodeOutputs, resourceName } from "../state/outputs";
import { Rollout } from "./rollout";
import { ReplacementTurns } from "./replacement-turns";
import { KnownDependents } from "./dependents";

/** A k0s binary that was copied to a host ahead of its join. */
interface PrefetchedBinary {
    readonly path: string;
    readonly machineId: string;
    readonly k0s: NodeInputs["k0s"];
    readonly remove: () => Promise<void>;
}

/** What one process remembers between operations. Pulumi starts a process for each `up`, `refresh` or `destroy`. */
export class Run {
    /** The user has pressed Ctrl-C. */
    isCancelled = false;
    /** By `nodeKey`: the `performance.now()` at which the node last stopped waiting for other nodes. */
    readonly turnStarts = new Map<string, number>();
    readonly controllers = new KnownControllers();
    /**
     * The ownership tokens (random IDs, stored both in the state and on the host) that this process has seen or
     * created. If a delete finds another of these tokens on its host, the node's replacement has taken the machine
     * over, and the host is not reset (safety.md 6).
     */
    readonly tokens = new Set<string>();
    readonly permissions = new RemovalPermissions();
    readonly program = new Program();
    readonly failures = new FailureLog(this.program);
    readonly replacementTurns = new ReplacementTurns(this.failures);
    readonly dependents = new KnownDependents();
    /** The k0s binaries that were copied ahead of a join, keyed by the resource that will install each. */
    readonly prefetchedBinaries = new Map<string, PrefetchedBinary>();
    /** Callbacks that remove the image bundles copied ahead of a join, keyed by the resource that will install them. */
    readonly prefetchedBundles = new Map<string, () => Promise<unknown>>();
    readonly unresponsiveHosts = new UnresponsiveHosts();
    readonly inFlight = new InFlightOperations();
    /** IDs of the clusters whose last controller this process has removed. */
    readonly destroyedClusters = new Set<string>();
    private readonly rollouts = new Map<string | undefined, Rollout>();
    private readonly backups = new Map<string, RunBackups>();
    /**
     * The stored outputs of workers, by cluster and machine ID. They are available to the deletes at the end of a
     * `pulumi up`, because Pulumi has passed them to `diff` by then.
     */
    private readonly workers = new Map<string, Bag>();

    /**
     * The inputs for a removal: the stored inputs, overridden by any current settings that Pulumi has passed to this
     * process.
     */
    removalInputs(node: NodeOutputs): NodeInputs {
        const resourceInputs = this.permissions.applyCurrentSettings(nodeKindOf(node.role), inputsFromOutputs(node));
        const component = this.program.findDroppingComponent(node);
        const currentInputs =
            component === undefined ? resourceInputs : withCurrentSettings(resourceInputs, component.settings);
        const { owner } = this.program.resourceOf(node) ?? node;
        const { minControllers = currentInputs.cluster.minControllers } =
            component ?? this.program.componentOf({ ...node, owner }) ?? {};
        const inputs: NodeInputs = {
            ...currentInputs,
            drain: mergeDrainSettings(currentInputs.drain, this.program.explicitDrain(node), component === undefined),
            cluster: { ...currentInputs.cluster, minControllers },
            // With `onDestroy: "reset"`, allow every controller to be removed as the last one. The first controller is
            // normally deleted last, but it may have died and been removed early.
            ...(node.lifecycle?.resetsOnDestroy && { onLastController: "reset" }),
        };
        return this.permissions.isGranted(node) ? { ...inputs, onUnreachable: "remove-from-cluster" } : inputs;
    }

    /** The facts from which a health check determines which nodes are leaving the cluster, and can be ignored. */
    departures(clusterId: string): Departures {
        const declaredNodes = this.program.groups().length === 0 ? [] : this.program.nodes();
        return {
            inFlightNodeNames: this.inFlight.departingNodes(clusterId),
            declaredNodes,
            removeUnreachableHosts: unreachableHostsFromEnv(),
        };
    }

    /**
     * Records a failure, after which this run resets no healthy node of that cluster (safety.md 31). A failed join or
     * removal also blocks restarts of other nodes. For a failed update, the update code decides whether to block them,
     * because updating another node may be the fix.
     */
    noteFailure(inputs: Bag, isUpdate: boolean): void {
        const controllerHosts = parseControllers(inputs["cluster"], []).map(({ host }) => host);
        const clusterId =
            typeof inputs["clusterId"] === "string"
                ? inputs["clusterId"]
                : this.controllers.findClusterId(controllerHosts);
        this.failures.add(
            parseResourceId(inputs),
            clusterId,
            isUpdate ? undefined : { blocks: "turns", name: resourceName(inputs) },
        );
    }

    rolloutOf(clusterId: string | undefined): Rollout {
        const rollout = this.rollouts.get(clusterId) ?? new Rollout();
        this.rollouts.set(clusterId, rollout);
        return rollout;
    }

    backupsOf(clusterId: string): RunBackups {
        const backups = this.backups.get(clusterId) ?? {};
        this.backups.set(clusterId, backups);
        return backups;
    }

    findWorkerOutputs(clusterId: string, machineId: string): Bag | undefined {
        return this.workers.get(`${clusterId} ${machineId}`);
    }

    /** Indexes the inputs or outputs that Pulumi passes to this process. */
    remember(...bags: readonly Bag[]): void {
        for (const bag of bags) {
            const { role, clusterId, machineId, token } = bag;
            this.controllers.remember(bag);
            if (typeof token === "string") this.tokens.add(token);
            if (role === "worker" && typeof machineId === "string")
                this.workers.set(`${String(clusterId)} ${machineId}`, bag);
        }
    }
}
