import type { Deadline } from "../../basics/deadline";
import type { HostView } from "../host";
import { rawArgsIn } from "../../model/raw-args";
import { parseK0sYaml } from "../k0s/yaml";
import { isTree, treeOf } from "../tree";

/** An API server's address, as seen from the SSH host. */
export interface Server {
    readonly host: string;
    readonly port: number;
}

/** Written by k0s while it runs; root only (observed.md 7). */
export const RUNTIME_CONFIG = "/run/k0s/k0s.yaml";

const LOOPBACK = "127.0.0.1";
const SERVED_ON_LOOPBACK = new Set(["0.0.0.0", "::", "localhost"]);
/** k0s's default, used if neither its configuration nor admin.conf specifies a port. */
const DEFAULT_PORT = 6443;

/**
 * The address of a controller's API server on its own host: loopback, unless it is bound to one address. `nodeConfig` is
 * `spec.nodeConfig` of `/run/k0s/k0s.yaml`, and `admin` the server in admin.conf. k0s writes the bind address to admin.conf
 * only with `onlyBindToAddress` (api.go, 1.36.3), so kube-apiserver's `--bind-address` takes precedence.
 */
export function ownServer(nodeConfig: unknown, admin: Server | undefined): Server {
    const { address, port, onlyBindToAddress, extraArgs, rawArgs } = treeOf(treeOf(treeOf(nodeConfig)["spec"])["api"]);
    const own = onlyBindToAddress === true && typeof address === "string" ? address : undefined;
    const bound = bindAddressIn(extraArgs, rawArgs) ?? own ?? admin?.host ?? LOOPBACK;
    return {
        host: SERVED_ON_LOOPBACK.has(bound) ? LOOPBACK : bound,
        port: typeof port === "number" ? port : (admin?.port ?? DEFAULT_PORT),
    };
}

/** A controller's running configuration. Undefined if k0s is not running or the file cannot be parsed. */
export async function readRunningConfig(host: HostView, deadline: Deadline): Promise<unknown> {
    const content = await host.readFile(RUNTIME_CONFIG, deadline);
    try {
        return treeOf(treeOf(parseK0sYaml(content?.toString("utf8") ?? ""))["spec"])["nodeConfig"];
    } catch {
        return undefined;
    }
}

/** k0s appends `rawArgs` after `extraArgs`, and the last occurrence of a flag wins. */
function bindAddressIn(extraArgs: unknown, rawArgs: unknown): string | undefined {
    const extra = isTree(extraArgs) ? extraArgs["bind-address"] : undefined;
    const raw = rawArgsIn(rawArgs).filter(({ name }) => name === "bind-address");
    return raw.at(-1)?.value ?? (typeof extra === "string" && extra !== "" ? extra : undefined);
}

/** Parses a URL such as `https://[fd00::11]:6443`. Returns undefined if it is invalid or has no port. */
export function serverOfUrl(url: unknown): Server | undefined {
    if (typeof url !== "string" || !URL.canParse(url)) return undefined;
    const { hostname, port } = new URL(url);
    return port === "" ? undefined : { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
}
