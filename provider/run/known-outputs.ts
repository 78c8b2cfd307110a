import type { NodeObject } from "../model/cluster";
import type { ObservedOutputs } from "../model/outputs";
import type { NodeOutputs } from "../state/outputs";
import { ControllerStates } from "./controller-states";
import type { Announced, Impact } from "../model/rollout/impact";
import { compareMachineIds, type MachineMatch } from "../model/membership/machine-id";

type NodeName = Pick<NodeObject, "name" | "machineId">;

interface KnownEntry {
    readonly outs: NodeOutputs;
    readonly wasStored: boolean;
}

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
    /** By cluster: the API's external address and virtual IPs, as a live `diff` has read them. The program may declare neither. */
    readonly sharedApiHosts = new Map<string | undefined, readonly string[]>();
    /** The tokens of the degraded nodes that this run updates, which starts a stopped k0s. */
    readonly announcedRepairs = new Set<string | undefined>();
    /** By cluster and Node name, then by machine ID: a successor may have its predecessor's name. */
    private readonly byName = new Map<string, Map<string, KnownEntry>>();

    /** The result of a create or update has the current credentials, so stored outputs never replace it. */
    remember(outs: NodeOutputs, { isResult }: { readonly isResult: boolean }): void {
        const [key, machineId = ""] = [keyOf(outs.clusterId, outs.nodeName), outs.machineId];
        const machines = this.byName.getOrInsert(key, new Map());
        const known = machines.get(machineId) ?? { outs, wasStored: false };
        machines.set(machineId, isResult ? { ...known, outs } : { ...known, wasStored: true });
    }

    announcedFor(token: string | undefined): Announced {
        return { announced: this.announced.get(token), isRedirectAnnounced: this.announcedRedirects.has(token) };
    }

    findNode(clusterId: string, node: NodeName): NodeOutputs | undefined {
        return this.findEntry(clusterId, node)?.outs;
    }

    /** Omits the workers that this run has created. */
    findStoredWorker(clusterId: string, node: NodeName): NodeOutputs | undefined {
        const known = this.findEntry(clusterId, node);
        return known?.wasStored === true && known.outs.role === "worker" ? known.outs : undefined;
    }

    list(): NodeOutputs[] {
        return [...this.byName.values()].flatMap((machines) => [...machines.values()].map(({ outs }) => outs));
    }

    findMember(clusterId: string, memberId = ""): NodeOutputs | undefined {
        return this.list().find((outs) => outs.clusterId === clusterId && outs.memberId === memberId);
    }

    /** The controllers that this run has added to the cluster. */
    listNewControllers(clusterId: string): NodeOutputs[] {
        return [...this.byName.values()]
            .flatMap((machines) => [...machines.values()])
            .flatMap(({ outs, wasStored }) => (wasStored ? [] : outs))
            .filter((outs) => outs.clusterId === clusterId && outs.role !== "worker" && outs.status !== "joining");
    }

    /** The entry with the Node's machine ID or, failing that, the latest one that may be on the Node's machine. */
    private findEntry(clusterId: string, { name, machineId }: NodeName): KnownEntry | undefined {
        const entries = [...(this.byName.get(keyOf(clusterId, name))?.values() ?? [])].reverse();
        const findBy = (match: MachineMatch): KnownEntry | undefined =>
            entries.find(({ outs }) => compareMachineIds(outs.machineId, machineId) === match);
        return findBy("same") ?? findBy("unknown");
    }
}

function keyOf(clusterId: string | undefined, nodeName: string): string {
    return `${clusterId} ${nodeName}`;
}
