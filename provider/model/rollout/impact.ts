/** An update may do to its node only what its `diff` has announced (safety.md 42). */
import { usesDynamicConfig } from "../machine/flags";
import { isReadAtStart } from "../settings/table";

/**
 * What an update does to its node, from the least to the most disruptive. "runtime" restarts containerd, and "restart"
 * a running k0s. Starting a stopped k0s counts as "none". The state stores these names.
 */
export const IMPACTS = ["none", "runtime", "restart", "drain", "reboot", "erase"] as const;

export type Impact = (typeof IMPACTS)[number];

/** What the preview has said of a node, which its update must not exceed. */
export interface Announced {
    readonly announced?: Impact | undefined;
    /** The worker may restart in order to use another controller, in place of one that leaves. */
    readonly isRedirectAnnounced?: boolean;
}

/** `announced` is undefined outside a Pulumi update, as in `inspect`, where a plan has no limit. */
export function permits(announced: Impact | undefined, needed: Impact): boolean {
    return announced === undefined || IMPACTS.indexOf(needed) <= IMPACTS.indexOf(announced);
}

export function mayRedirect({ announced, isRedirectAnnounced }: Announced): boolean {
    return isRedirectAnnounced === true || permits(announced, "restart");
}

export function worstImpact(impacts: readonly Impact[]): Impact {
    return IMPACTS.findLast((impact) => impacts.includes(impact)) ?? "none";
}

/** True if k0s takes all the changes from the ClusterConfig object, without a restart. */
export function isDynamicChange(flags: readonly string[], changes: readonly { readonly name: string }[]): boolean {
    return usesDynamicConfig(flags) && changes.length > 0 && !changes.some(({ name }) => isReadAtStart(name));
}
