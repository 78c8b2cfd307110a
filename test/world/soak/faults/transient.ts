/** The catalogue of faults in API servers, etcd and disks that end by themselves. */
import { runsK0s } from "../../engine/queries";
import { RESOURCES, type Simulation } from "../../sim";
import { K0sDaemon } from "../../sim/k0s/daemon";
import { joinedCondition, readyCondition } from "../../sim/k0s/objects";
import type { Resource } from "../../sim/model/store";
import { StatusError } from "../../sim/servers/api-request";
import { type Fault, hasNode, runsController } from "./fault";

/** Selects API requests by their HTTP method. */
type MethodMatcher = (method: string) => boolean;

const API_ERROR_SECONDS = 20;
const STALE_SECONDS = 10;
const ELECTION_SECONDS = 3;
const SLOW_SECONDS = 120;
const NO_SPACE_SECONDS = 240;
/** Each request to a slow etcd takes this long. */
const LATENCY_SECONDS = 2;

const CONFLICT_MESSAGE = "the object has been modified; please apply your changes to the latest version and try again";
/** The remote scripts that write to the disk. */
const DISK_WRITERS = ["write-file", "upload-begin", "upload-finish", "install-service", "make-directories", "backup"];

export const TRANSIENT_FAULTS: readonly Fault[] = [
    apiError(isWrite, new StatusError(500, "InternalError", "etcdserver: leader changed")),
    apiError(() => true, new StatusError(429, "TooManyRequests", "Too many requests, please try again later.")),
    apiError((method) => isWrite(method) && method !== "POST", new StatusError(409, "Conflict", CONFLICT_MESSAGE)),
    {
        title: "has an API server that returns stale lists",
        appliesTo: runsController,
        inject: (_host, { cluster, world }) => {
            const snapshot = cluster.store.copy();
            cluster.staleCache = snapshot;
            world.clock.after(STALE_SECONDS, () => {
                if (cluster.staleCache === snapshot) cluster.staleCache = undefined;
            });
        },
    },
    {
        title: "loses etcd's leadership",
        appliesTo: (host, { cluster: { etcd } }) =>
            runsController(host) &&
            etcd.voters.some(({ id, peerAddress }) => id === etcd.leaderId && peerAddress === host.address),
        inject: (host, { world }) => {
            host.hangEtcd();
            world.clock.after(ELECTION_SECONDS, () => host.hangEtcd(false));
        },
    },
    {
        title: "slows etcd down",
        appliesTo: runsController,
        inject: (_host, { cluster: { etcd }, world }) => {
            etcd.latencySeconds = LATENCY_SECONDS;
            world.clock.after(SLOW_SECONDS, () => (etcd.latencySeconds = 0));
        },
    },
    {
        title: "raises etcd's NOSPACE alarm",
        appliesTo: runsController,
        inject: ({ address }, sim) => {
            const { etcd } = sim.cluster;
            const member = etcd.voters.find(({ peerAddress }) => peerAddress === address);
            if (member === undefined) return;
            etcd.alarms = [{ memberId: member.id, alarm: "NOSPACE" }];
            const noSpace = new StatusError(500, "InternalError", "etcdserver: mvcc: database space exceeded");
            rejectRequests(sim, isWrite, noSpace, NO_SPACE_SECONDS);
            sim.world.clock.after(NO_SPACE_SECONDS, () => (etcd.alarms = []));
        },
    },
    {
        title: "has a full disk",
        appliesTo: ({ powered }) => powered,
        inject: (host, { world }) => {
            for (const script of DISK_WRITERS) host.failingScripts.set(script, "No space left on device");
            world.clock.after(NO_SPACE_SECONDS, () => host.failingScripts.clear());
        },
    },
    {
        title: "has a k0s that does not report its status",
        appliesTo: runsK0s,
        inject: ({ units }, { world }) => {
            const { daemon } = units;
            if (!(daemon instanceof K0sDaemon) || !daemon.isStatusAvailable) return;
            daemon.isStatusAvailable = false;
            // The status returns only if this k0s process still runs.
            world.clock.after(STALE_SECONDS, () => (daemon.isStatusAvailable = units.daemon === daemon));
        },
    },
    {
        title: "has a Node that wrongly reports NotReady",
        appliesTo: (host, sim) => runsK0s(host) && hasNode(host, sim),
        inject: ({ hostName }, sim) =>
            misreport(sim, RESOURCES.nodes, hostName, readyCondition("unknown", sim.cluster.now())),
    },
    {
        title: "has an EtcdMember that wrongly reports that it has left",
        appliesTo: (host, sim) =>
            runsController(host) && sim.cluster.store.get(RESOURCES.etcdMembers, host.hostName) !== undefined,
        inject: ({ hostName }, sim) => {
            const hasLeft = joinedCondition(false, "Member removed from cluster", sim.cluster.now());
            misreport(sim, RESOURCES.etcdMembers, hostName, hasLeft);
        },
    },
];

/** Ends the transient faults early. */
export function endTransientFaults({ cluster, hosts }: Simulation): void {
    cluster.beforeRequest = undefined;
    cluster.staleCache = undefined;
    cluster.etcd.latencySeconds = 0;
    cluster.etcd.alarms = [];
    for (const { failingScripts } of hosts) failingScripts.clear();
}

function isWrite(method: string): boolean {
    return method !== "GET";
}

function apiError(matches: MethodMatcher, error: StatusError): Fault {
    return {
        title: `has an API server that returns ${error.status} ${error.reason}`,
        appliesTo: runsController,
        inject: (_host, sim) => rejectRequests(sim, matches, error, API_ERROR_SECONDS),
    };
}

/** Makes the API server reject the matching requests for this many seconds. */
function rejectRequests({ cluster, world }: Simulation, matches: MethodMatcher, error: Error, seconds: number): void {
    const reject = (method: string): void => {
        if (matches(method)) throw error;
    };
    cluster.beforeRequest = reject;
    world.clock.after(seconds, () => {
        if (cluster.beforeRequest === reject) cluster.beforeRequest = undefined;
    });
}

/** Replaces an object's conditions temporarily, unless a controller overwrites them first. */
function misreport({ cluster: { store }, world }: Simulation, kind: Resource, name: string, condition: object): void {
    const before = store.get(kind, name)?.status?.["conditions"];
    const setConditions = (conditions: unknown): void =>
        store.update(kind, name, (object) => (object.status = { ...object.status, conditions }));
    const wrong = [condition];
    setConditions(wrong);
    world.clock.after(STALE_SECONDS, () => {
        const current = store.get(kind, name)?.status?.["conditions"];
        if (JSON.stringify(current) === JSON.stringify(wrong)) setConditions(before);
    });
}
