/**
 * Announces that k0s restarts on the workers whose API server is a departing controller (safety.md 20). Such a worker
 * may have no update of its own, and Pulumi shows the two nodes in any order.
 */
import { isIP } from "node:net";
import { rowLog } from "../basics/diagnostics";
import { haveCommonAddress, serverOfUrl } from "../model/addresses";
import { asString, type RawObject } from "../model/raw-object";
import { readField } from "../model/settings/config-fields";
import { diagnosticRowOf, type NodeOutputs } from "../state/outputs";
import { listedControllerHosts } from "./review-host-lists";

export class RedirectReview {
    /** The stored outputs of the controllers that the program drops or replaces. */
    private readonly departing: RawObject[] = [];
    private unannounced: NodeOutputs[] = [];

    addDeparting(controller: RawObject): void {
        this.departing.push(controller);
        const workers = this.unannounced;
        this.unannounced = [];
        for (const worker of workers) this.addWorker(worker);
    }

    /** Call for a worker whose own `Effect` does not name a redirect. */
    addWorker(worker: NodeOutputs): void {
        const effect = this.effectOn(worker);
        if (effect === undefined) this.unannounced.push(worker);
        else rowLog(diagnosticRowOf(worker), "info").line(`a controller leaves. Effect: ${effect}`);
    }

    /** Conditional, because the controller may stay: a pool's `cluster` is unknown while its control plane changes. */
    effectOn(worker: NodeOutputs, news: RawObject = { ...worker }): string | undefined {
        const server = serverOfUrl(worker.apiServer)?.host;
        if (server === undefined || worker.role !== "worker") return undefined;
        const departing = this.departing.filter(({ clusterId = worker.clusterId }) => clusterId === worker.clusterId);
        const isAmong = (addresses: readonly unknown[]): boolean =>
            haveCommonAddress(
                [server],
                addresses.flatMap((address) => asString(address) ?? []),
            );
        const wasListed = isAmong(listedControllerHosts({ ...worker }));
        if (wasListed && !isAmong(listedControllerHosts(news))) return describeRedirect(server);
        if (isAmong(departing.flatMap(({ host, peerAddress }) => [host, peerAddress]))) return describeRedirect(server);
        // Pulumi does not store the redirect that a controller's delete makes, so an unknown IP address may be outdated.
        const external = departing.map(({ k0sConfig }) => readField(k0sConfig, ["spec", "api", "externalAddress"]));
        const stays = departing.length === 0 || wasListed || isAmong(["127.0.0.1", "::1", ...external]);
        return stays || isIP(server) === 0 ? undefined : describeRedirect("its API server");
    }
}

function describeRedirect(server: string): string {
    return `k0s restarts to use another controller if ${server} is removed`;
}
