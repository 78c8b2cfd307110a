/** Keeps the controller that holds the external address, if no controller that stays could claim it (safety.md 37). */
import { externalHostOf } from "../../adapters/k0s/api-address";
import { virtualAddressesOf } from "../../adapters/k0s/network";
import type { Kube } from "../../adapters/kube";
import { shortList } from "../../basics/text";
import { readStartupConfig } from "../../cluster/startup-config";
import { mayStayForRoute } from "../../decide/api-access/api-routes";
import { findClaims } from "../../decide/api-access/virtual-ip";
import { haveCommonAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import { registeredNodeName } from "../../model/host";
import { sampleUntilLasting } from "../lasting";
import type { HostContext, HostOperation } from "../operation";
import { commandDeadline } from "../timing";
import { type LostRoute, openStayingControllers, requireRoute } from "./api-routes";

const KEEPALIVED_DIRECTORY = "/etc/keepalived";

export async function checkVirtualIp(operation: HostOperation, member: Member): Promise<void> {
    const { cluster, handover, hostFacts, inputs, isDryRun, log } = operation;
    const address = externalHostOf(cluster.config) ?? "";
    if (!mayStayForRoute(inputs, member, handover) || !haveCommonAddress([address], hostFacts.addresses)) return;
    const claims = await readClaims(cluster.kube, operation, address);
    if (claims.length === 0) return;
    const opened = new Map<bigint, HostContext | undefined>();
    const staying = await sampleUntilLasting(
        { stage: "checking the virtual IP", isReversible: true },
        () => openStayingControllers(operation, member, opened),
        (hosts) => (hosts === undefined && !isDryRun ? "a controller that stays is unreachable" : undefined),
    );
    const holding = `it holds spec.api.externalAddress (${address}) through ${shortList(claims)}`;
    // A joining controller inherits k0s's own load balancing.
    if (staying === undefined && isDryRun && !haveCommonAddress([address], virtualAddressesOf(cluster.config)))
        log.warn(`${holding}, so it leaves only if a controller that stays can claim that address too`);
    if (staying === undefined) return;
    await requireRoute(operation, async (): Promise<LostRoute | undefined> => {
        for (const peer of staying) if ((await readClaims(cluster.kube, peer, address)).length > 0) return undefined;
        const names = shortList(staying.map((peer) => registeredNodeName(peer.hostFacts)));
        return {
            what: `${holding}, and no controller that stays (${names}) is set up to claim it`,
            advice: `Set up the same on ${names}, for example with \`files\`, \`labels\` or \`k0sConfig\`, and run \`pulumi up\` again.`,
        };
    });
}

async function readClaims(kube: Kube, { hostFacts, target }: HostContext, address: string): Promise<string[]> {
    const deadline = commandDeadline();
    const [{ config }, paths, pods] = await Promise.all([
        readStartupConfig(target, deadline),
        target.assets.listFiles(KEEPALIVED_DIRECTORY, deadline),
        kube.system.hostNetworkPodsOn(registeredNodeName(hostFacts)),
    ]);
    const keepalivedFiles = await Promise.all(
        paths
            .filter((path) => path.endsWith(".conf"))
            .map(async (path) => ({ path, text: (await target.readFile(path, deadline))?.toString() ?? "" })),
    );
    return findClaims(address, { k0sAddresses: virtualAddressesOf(config), keepalivedFiles, pods });
}
