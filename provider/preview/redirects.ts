/**
 * Announces that k0s restarts on the workers whose API server is a departing controller (safety.md 20). Such a worker
 * may have no update of its own, and Pulumi shows the two nodes in any order.
 */
import { isIP } from "node:net";
import { rowLog } from "../basics/diagnostics";
import { haveCommonAddress, isLoopback, serverOfUrl } from "../model/addresses";
import { asString, type RawObject } from "../model/raw-object";
import { readField } from "../model/settings/config-fields";
import type { KnownOutputs } from "../run/known-outputs";
import { diagnosticRowOf, type NodeOutputs } from "../state/outputs";
import { listedControllerHosts } from "./review-host-lists";

export class RedirectReview {
    /** The stored outputs of the controllers that the program drops or replaces. */
    private readonly departing: RawObject[] = [];
    private unannounced: NodeOutputs[] = [];

    constructor(private readonly outputs: KnownOutputs) {}

    addDeparting(controller: RawObject): void {
        this.departing.push(controller);
        const workers = this.unannounced;
        this.unannounced = [];
        for (const worker of workers) this.addWorker(worker);
    }

    /** Call after the worker's `diff`. */
    addWorker(worker: NodeOutputs): void {
        if (this.outputs.announcedRedirects.has(worker.token)) return;
        const effect = this.announce(worker);
        if (effect === undefined) this.unannounced.push(worker);
        else rowLog(diagnosticRowOf(worker), "info").line(`a controller leaves. Effect: ${effect}`);
    }

    /** Permits the worker's redirect if one may be due, and returns the effect that the caller must print. */
    announce(worker: NodeOutputs, news: RawObject = { ...worker }): string | undefined {
        const server = worker.role === "worker" ? this.findDepartingServer(worker, news) : undefined;
        if (server === undefined) return undefined;
        this.outputs.announcedRedirects.add(worker.token);
        // Conditional, because the controller may stay: a pool's `cluster` is unknown while its control plane changes.
        return `k0s restarts to use another controller if ${server} is removed`;
    }

    private findDepartingServer(worker: NodeOutputs, news: RawObject): string | undefined {
        const server = serverOfUrl(worker.apiServer)?.host;
        const departing = this.departing.filter(({ clusterId = worker.clusterId }) => clusterId === worker.clusterId);
        const unknownServer = departing.length > 0 ? "its API server" : undefined;
        if (server === undefined) return unknownServer;
        const isAmong = (addresses: readonly unknown[]): boolean =>
            haveCommonAddress(
                [server],
                addresses.flatMap((address) => asString(address) ?? []),
            );
        const wasListed = isAmong(listedControllerHosts({ ...worker }));
        if (wasListed && !isAmong(listedControllerHosts(news))) return server;
        if (isAmong(departing.flatMap(({ host, peerAddress }) => [host, peerAddress]))) return server;
        // Pulumi does not store the redirect that a controller's delete makes, so an unknown IP address may be outdated.
        const external = departing.map(({ k0sConfig }) => readField(k0sConfig, ["spec", "api", "externalAddress"]));
        const shared = this.outputs.sharedApiHosts.get(worker.clusterId) ?? [];
        const stays = wasListed || isLoopback(server) || isAmong([...external, ...shared]);
        return stays || isIP(server) === 0 ? undefined : unknownServer;
    }
}
