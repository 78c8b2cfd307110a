/** Recognises what interrupts a node, from the requests that the simulated hosts and API servers receive. */
import { RESOURCES, type SimEvent, type SimHost } from "../sim";
import type { SimWorld } from "../sim/model/world";
import { isCordon, isScript, serviceActionOf } from "./events";

export type DisruptionKind = "restart" | "drain" | "reboot" | "erasure";

export interface Disruption {
    readonly kind: DisruptionKind;
    readonly host: SimHost;
}

/** Call this before the event takes effect. A stop counts as a restart, and the start of a stopped k0s does not. */
export function disruptionOf(event: SimEvent, world: SimWorld): Disruption | undefined {
    const { hosts } = world.network;
    if (event.kind === "api-write") {
        const node = drainedNode(event, world);
        const host = node === undefined ? undefined : hosts.find(({ kubeletName }) => kubeletName === node);
        return host && { kind: "drain", host };
    }
    const host = event.kind === "program" ? hosts.find(({ name }) => name === event.host) : undefined;
    if (host === undefined) return undefined;
    if (isScript("reboot")(event)) return { kind: "reboot", host };
    if (isScript("reset", "clean-up")(event)) return { kind: "erasure", host };
    const stopsK0s = ["restart", "stop", "end"].includes(serviceActionOf(event)) && host.units.daemon !== undefined;
    return stopsK0s ? { kind: "restart", host } : undefined;
}

function drainedNode(event: SimEvent, { clusters }: SimWorld): unknown {
    if (isCordon(event)) return /\/nodes\/([^/]+)$/.exec(event.detail)?.[1];
    const [, namespace, name] = /\/namespaces\/([^/]+)\/pods\/([^/]+)\/eviction$/.exec(event.detail) ?? [];
    if (name === undefined) return undefined;
    return clusters.flatMap(({ store }) => store.get(RESOURCES.pods, name, namespace) ?? [])[0]?.spec?.["nodeName"];
}
