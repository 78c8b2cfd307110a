/** The arguments of kube-apiserver and etcd that k0s accepts, but that make a controller reject requests. */
import { objectAt } from "../../../../provider/model/raw-object";
import { effectiveArg } from "../../../../provider/model/settings/raw-args";
import type { ControllerDaemon } from "../k0s/controller";
import { EtcdError, GRPC } from "../model/etcd";
import { type ApiRequest, StatusError } from "./api-request";

/** What the key and the managed fields add to the size of an object. */
const STORAGE_OVERHEAD_BYTES = 300;

export function requireAccepted(daemon: ControllerDaemon, { method, body, query }: ApiRequest): void {
    const { config, host } = daemon;
    const apiArg = (name: string) => String(effectiveArg(objectAt(config.raw, "spec", "api"), name));
    // No audit webhook is reachable in the simulation.
    if (apiArg("audit-webhook-mode") === "blocking-strict")
        throw new StatusError(500, "InternalError", "failed to store audit event");
    if (method === "GET") return;
    if (apiArg("enable-admission-plugins").includes("AlwaysDeny"))
        throw new StatusError(403, "Forbidden", "admission control is denying all modifications");
    // The API server reloads this file without a restart.
    if (host.files.text(apiArg("authorization-config"))?.includes("AlwaysDeny"))
        throw new StatusError(403, "Forbidden", "Everything is forbidden.");
    if (method !== "DELETE" && !query.has("dryRun")) requireStorable(daemon, JSON.stringify(body ?? null).length);
}

export function requireStorable({ config, cluster }: ControllerDaemon, bytes: number): void {
    const limit = Number(effectiveArg(objectAt(config.raw, "spec", "storage", "etcd"), "max-request-bytes"));
    if (bytes + STORAGE_OVERHEAD_BYTES > limit) throw new EtcdError(GRPC.invalidArgument, "request is too large");
    cluster?.etcd.requireSpace();
}
