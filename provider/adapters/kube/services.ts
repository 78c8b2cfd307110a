import type { BalancedService } from "../../model/drains/balanced-service";
import { JsonReader } from "./json-reader";

/** Undefined unless the Service has the type LoadBalancer. */
export function parseBalancedService(json: unknown): BalancedService | undefined {
    const service = JsonReader.of(json);
    const [metadata, spec] = [service.object("metadata"), service.object("spec")];
    if (spec.string("type") !== "LoadBalancer") return undefined;
    return {
        namespace: metadata.requiredString("namespace"),
        name: metadata.requiredString("name"),
        annotations: metadata.stringMap("annotations"),
        hasNodePort: spec.list("ports").some((port) => (port.integer("nodePort") ?? 0) > 0),
        isProvisioned: service.object("status").object("loadBalancer").list("ingress").length > 0,
    };
}
