import { lastFlagValue } from "../../model/machine/flags";

/** The paths of k0s's configuration and join token (observed.md 8). k0sctl uses the same paths. */
export const CONFIG_PATH = "/etc/k0s/k0s.yaml";
export const TOKEN_PATH = "/etc/k0s/k0stoken";

/**
 * The ports that controllers must reach on each other, and that a worker must reach on its API server's host. `api` and
 * `join` are configurable; these are their defaults.
 */
export const PORTS = { etcdPeer: 2380, api: 6443, join: 9443, kubelet: 10250 } as const;

/** The k0s.yaml that a service with these arguments loads. */
export function configPathOf(args: readonly string[]): string {
    return lastFlagValue(args, "--config", "-c") ?? CONFIG_PATH;
}
