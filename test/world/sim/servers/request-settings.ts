/** The arguments of kube-apiserver and etcd that k0s accepts, but that make a controller reject requests. */
import { objectAt } from "../../../../provider/model/raw-object";
import { effectiveArg } from "../../../../provider/model/settings/raw-args";
import type { ControllerDaemon } from "../k0s/controller";
import { type ApiRequest, StatusError } from "./api-request";

/** What the key and the managed fields add to the size of an object. */
const STORAGE_OVERHEAD_BYTES = 300;

export function requireAccepted({ config, cluster }: ControllerDaemon, { method, body }: ApiRequest): void {
    const apiArg = (name: string) => String(effectiveArg(objectAt(config.raw, "spec", "api"), name));
    // No audit webhook is reachable in the simulation.
    if (apiArg("audit-webhook-mode") === "blocking-strict")
        throw new StatusError(500, "InternalError", "failed to store audit event");
    if (method === "GET") return;
    if (apiArg("enable-admission-plugins").includes("AlwaysDeny"))
        throw new StatusError(403, "Forbidden", "admission control is denying all modifications");
    if (method === "DELETE") return;
    const limit = Number(effectiveArg(objectAt(config.raw, "spec", "storage", "etcd"), "max-request-bytes"));
    if (JSON.stringify(body ?? null).length + STORAGE_OVERHEAD_BYTES > limit)
        throw new StatusError(500, "InternalError", "etcdserver: request is too large");
    cluster?.etcd.requireSpace();
}
