import type { Deadline } from "../../basics/deadline";
import type { HostPort } from "../../model/addresses";
import type { HostView } from "../host";
import { effectiveArg } from "../../model/settings/raw-args";
import { PORTS } from "../k0s/paths";
import { tryParseK0sYaml } from "../k0s/yaml";
import { asNonEmptyString, objectAt } from "../../model/raw-object";

/** Exists while k0s runs, and is readable only by root (observed.md 7). */
export const RUNTIME_CONFIG = "/run/k0s/k0s.yaml";

const LOOPBACK = "127.0.0.1";
const SERVED_ON_LOOPBACK = new Set(["0.0.0.0", "::", "localhost"]);

/**
 * The address at which a controller's API server is reachable from the controller's own host. This is loopback, unless
 * the server is bound to one specific address.
 *
 * `nodeConfig` is `spec.nodeConfig` of `/run/k0s/k0s.yaml`. `adminConfServer` is the server in admin.conf, k0s's admin
 * kubeconfig.
 */
export function resolveLocalApiServer(nodeConfig: unknown, adminConfServer: HostPort | undefined): HostPort {
    const { address, port, onlyBindToAddress, ...args } = objectAt(nodeConfig, "spec", "api");
    const exclusiveAddress = onlyBindToAddress === true && typeof address === "string" ? address : undefined;
    // admin.conf is only a fallback, because it does not reflect a `--bind-address` flag that the user passes to
    // kube-apiserver. k0s writes the bind address there only with `onlyBindToAddress` (api.go, 1.36.3).
    const bindAddress =
        asNonEmptyString(effectiveArg(args, "bind-address")) ?? exclusiveAddress ?? adminConfServer?.host ?? LOOPBACK;
    return {
        host: SERVED_ON_LOOPBACK.has(bindAddress) ? LOOPBACK : bindAddress,
        // k0s's default is used if neither its configuration nor admin.conf specifies a port.
        port: typeof port === "number" ? port : (adminConfServer?.port ?? PORTS.api),
    };
}

/** A controller's running configuration. Undefined if k0s is not running or the file cannot be parsed. */
export async function readRunningConfig(host: HostView, deadline: Deadline): Promise<unknown> {
    const content = await host.readFile(RUNTIME_CONFIG, deadline);
    return objectAt(tryParseK0sYaml(content?.toString("utf8") ?? ""), "spec")["nodeConfig"];
}
