/** The type of the faults that `--mode faults` injects, their shared preconditions, and the log of their effects. */
import type { ForeignNode } from "../../engine/manual-changes";
import { isControllerName, nodeOf, runsK0s } from "../../engine/queries";
import { RESOURCES, type SimHost, type Simulation } from "../../sim";
import type { KubeObject } from "../../sim/model/store";

/** The provider checks the cluster again within this time, even if a drain lies between two checks. */
const NOTICE_SECONDS = 400;
/** The longest time between the provider's last check and the action that depends on the check. */
const RECENT_SECONDS = 15;

/** A failure or a manual change that affects one host. */
export interface Fault {
    /** Completes the sentence "a host …". */
    readonly title: string;
    /** Only an administrator can repair the damage, so the provider may keep refusing. */
    readonly needsRunbook?: true;
    /** The host's etcd member becomes unavailable. */
    readonly stopsMember?: true;
    /** `isManaged` means that the host is in the state of a stack. */
    readonly appliesTo: (host: SimHost, sim: Simulation, isManaged: boolean) => boolean;
    readonly inject: (host: SimHost, sim: Simulation, log: FaultLog) => void;
}

/** A cordon, label or taint that must stay for as long as the Node exists. */
interface ManualChange {
    readonly node: { readonly name: string; readonly uid: string | undefined };
    readonly title: string;
    readonly isPresent: (node: KubeObject) => boolean;
}

/** Records what the injected faults have done, so that the invariants can tell their effects from the provider's. */
export class FaultLog {
    /** The machines that no stack owns, and that the provider must not change. */
    readonly foreignNodes = new Map<SimHost, ForeignNode>();
    /** The controllers that were started as a second cluster. */
    readonly standaloneHosts = new Set<SimHost>();
    /** The hosts whose k0s or etcd data a fault has erased. */
    readonly erasedHosts = new Set<SimHost>();
    /**
     * The hosts whose host name was changed. Their Nodes keep the old name, and stay Ready for 40–50 s after the
     * kubelet stops (see docs/development/observed.md 5).
     */
    readonly renamedHosts = new Set<SimHost>();
    readonly manualChanges: ManualChange[] = [];
    /** The hosts whose addresses are swapped, each with the token that identified its owning resource at that time. */
    swappedHosts: ReadonlyMap<SimHost, string | undefined> = new Map();
    /** A fault occurred while a member was asked to leave. k0s may act on that request much later. */
    occurredDuringLeave = false;
    /** Counts the calls of `inject`. */
    injections = 0;
    kills = 0;
    /** Counts kills, suspensions and Ctrl-C. */
    interruptions = 0;
    private injectedAt = -Infinity;

    constructor(private readonly sim: Simulation) {}

    get disruptions(): number {
        return this.injections + this.interruptions;
    }

    /** The latest fault may have come after the provider's last check. */
    get mayBeUnnoticed(): boolean {
        return this.sim.now - this.injectedAt < RECENT_SECONDS;
    }

    /** The provider has had enough time to notice the latest fault. */
    get mustHaveBeenNoticed(): boolean {
        return this.sim.now - this.injectedAt > NOTICE_SECONDS;
    }

    /** Changes the simulation, and attributes the immediate consequences to a fault instead of the provider. */
    inject(action: () => void): void {
        this.sim.world.runAtomically(() => {
            this.injections += 1;
            this.injectedAt = this.sim.now;
            action();
            const members = this.sim.cluster.store.list(RESOURCES.etcdMembers);
            this.occurredDuringLeave ||= members.some(({ spec }) => spec?.["leave"] === true);
        });
    }

    /** Records a change to a Node that the provider must not revert. */
    recordManualChange(name: string, title: string, isPresent: ManualChange["isPresent"]): void {
        const uid = this.sim.cluster.store.get(RESOURCES.nodes, name)?.metadata.uid;
        this.manualChanges.push({ node: { name, uid }, title, isPresent });
    }
}

export function runsController(host: SimHost): boolean {
    return runsK0s(host) && isControllerName(host.name);
}

export function hasNode(host: SimHost, sim: Simulation): boolean {
    return nodeOf(host, sim) !== undefined;
}

/** Returns whether a majority of the voters keep their data without this host. Otherwise only a backup can help. */
export function canLoseDataOf({ address }: SimHost, { cluster }: Simulation): boolean {
    const { voters } = cluster.etcd;
    const otherVoters = voters.filter(({ peerAddress }) => peerAddress !== address);
    const intactVoters = otherVoters.filter(({ id }) => cluster.daemonOfMember(id) !== undefined);
    return otherVoters.length === voters.length || intactVoters.length > voters.length / 2;
}
