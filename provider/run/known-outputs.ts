import type { NodeObject } from "../model/cluster";
import type { ObservedOutputs } from "../model/outputs";
import type { NodeOutputs } from "../state/outputs";
import { ControllerStates } from "./controller-states";
import type { Announced, Impact } from "../model/rollout/impact";

type NodeName = Pick<NodeObject, "name" | "machineId">;

/**
 * The outputs of the nodes that Pulumi has shown to this run. They let another node's operation connect to a node over
 * SSH. The deletes at the end of a `pulumi up` can use them, because Pulumi has passed them to `diff` by then.
 */
export class KnownOutputs {
    /** The program's controllers by resource, with the steps that Pulumi plans for them. */
    readonly controllers = new ControllerStates();
    /** By `token`: what `diff` has observed of a node with an unfinished change. Pulumi does not pass that to `update`. */
    readonly refreshed = new Map<string, ObservedOutputs>();
    /** By `token`: what `diff` has announced for a node that stays. */
    readonly announced = new Map<string | undefined, Impact>();
    /** The tokens of the workers that may restart because their controller leaves. */
    readonly announcedRedirects = new Set<string | undefined>();
    /** The tokens of the degraded nodes that this run updates, which starts a stopped k0s. */
    readonly announcedRepairs = new Set<string | undefined>();
    private readonly byNode = new Map<string, { readonly outs: NodeOutputs; readonly wasStored: boolean }>();

    /** The result of a create or update has the current credentials, so stored outputs never replace it. */
    remember(outs: NodeOutputs, { isResult }: { readonly isResult: boolean }): void {
        const key = keyOf(outs.clusterId, { name: outs.nodeName, machineId: outs.machineId ?? "" });
        const known = this.byNode.get(key) ?? { outs, wasStored: false };
        this.byNode.set(key, isResult ? { ...known, outs } : { ...known, wasStored: true });
    }

    announcedFor(token: string | undefined): Announced {
        return { announced: this.announced.get(token), isRedirectAnnounced: this.announcedRedirects.has(token) };
    }

    findNode(clusterId: string, node: NodeName): NodeOutputs | undefined {
        return this.byNode.get(keyOf(clusterId, node))?.outs;
    }

    /** Omits the workers that this run has created. */
    findStoredWorker(clusterId: string, node: NodeName): NodeOutputs | undefined {
        const known = this.byNode.get(keyOf(clusterId, node));
        return known?.wasStored === true && known.outs.role === "worker" ? known.outs : undefined;
    }

    findMember(clusterId: string, memberId = ""): NodeOutputs | undefined {
        return [...this.byNode.values()].find(({ outs }) => outs.clusterId === clusterId && outs.memberId === memberId)
            ?.outs;
    }
}

/** Cloned machines can share a machine ID. */
function keyOf(clusterId: string | undefined, { name, machineId }: NodeName): string {
    return `${clusterId} ${machineId} ${name}`;
}
