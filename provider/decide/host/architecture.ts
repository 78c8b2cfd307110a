import { formatMessage } from "../../basics/message";
import type { HostFacts } from "../../model/host";
import { isBeforeMinor } from "../../model/versions/k0s-version";
import type { NodeLocalBalancerType } from "../../model/checks/network";
import { type Refusal, refuse } from "../plans/refusal";

/** Architectures (GOARCH) without an Envoy image, according to k0s's documentation of node-local load balancing. */
const ARCHS_WITHOUT_ENVOY = ["arm", "riscv64"];

/** Refuses a k0s binary that was built for another architecture (`arch`) than the host's. `source` names the binary. */
export function refuseOtherArchitecture(host: HostFacts, arch: string, source: string): Refusal | undefined {
    if (host.arch === arch) return undefined;
    const what = `architecture mismatch: the host is ${host.arch}, but ${source} is for ${arch}`;
    return { ...refuse(what, []), advice: "Set `k0s.downloadUrl` or `k0s.localPath` for this architecture." };
}

/** The node-local load balancer that runs on all these architectures, if any. k0s 1.36 added Traefik. */
export function selectNodeLocalBalancer(
    architectures: readonly string[],
    version: string,
): NodeLocalBalancerType | undefined {
    if (!architectures.some((arch) => ARCHS_WITHOUT_ENVOY.includes(arch))) return "EnvoyProxy";
    return isBeforeMinor(version, 36) ? undefined : "Traefik";
}

/** Warns if k0s's default Envoy image cannot run on a joining node. Call it only if the cluster uses that image. */
export function envoyWarning(arch: string): string | undefined {
    if (!ARCHS_WITHOUT_ENVOY.includes(arch)) return undefined;
    return formatMessage({
        what: `the cluster's node-local load balancer is Envoy, which has no image for ${arch}`,
        evidence: "Pods on this node will not reach the API.",
        advice: [
            "Set `spec.network.nodeLocalLoadBalancing.type` to `Traefik` on the controllers (k0s 1.36 or later).",
            "Or use `spec.api.externalAddress`.",
        ],
    });
}
