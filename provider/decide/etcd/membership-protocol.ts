import { parseVersion } from "../../model/versions/k0s-version";

/**
 * How controllers join and leave etcd, by k0s version (observed.md 11):
 *
 * - A: members join as voters, and the leader removes a leaving member immediately.
 * - B: like A, but the leaving member is shut down before it is removed.
 * - C: members join as learners, and a leaving member removes itself before it stops.
 */
export type MembershipProtocol = "A" | "B" | "C";

/** By minor version, the first patch releases that use protocols B and C. */
const FIRST_PATCH_BY_PROTOCOL: Readonly<Record<number, { readonly b: number; readonly c: number }>> = {
    34: { b: 4, c: Infinity },
    35: { b: 1, c: 5 },
    36: { b: 0, c: 1 },
};

/** `v1.37.4+k0s.0` → C. A version that cannot be read counts as the newest. */
export function membershipProtocolOf(k0sVersion: string): MembershipProtocol {
    const version = parseVersion(k0sVersion);
    if (version?.major !== 1) return "C";
    const { minor, patch } = version;
    const firstPatches = FIRST_PATCH_BY_PROTOCOL[minor];
    if (firstPatches === undefined) return minor < 34 ? "A" : "C";
    if (patch >= firstPatches.c) return "C";
    return patch >= firstPatches.b ? "B" : "A";
}
