import { minorOf } from "../../model/k0s-version";

/**
 * How joins and leaves work, by k0s version (observed.md 11):
 * A – members join as voters, the leader removes them at once; B – the same, but the target is shut down before it is
 * removed; C – members join as learners, and the target removes itself before it stops.
 */
export type MembershipProtocol = "A" | "B" | "C";

/** By minor version, the first patch releases that use protocols B and C. */
const FIRST_PATCHES: Readonly<Record<number, { readonly b: number; readonly c: number }>> = {
    34: { b: 4, c: Infinity },
    35: { b: 1, c: 5 },
    36: { b: 0, c: 1 },
};

/** `v1.36.3+k0s.2` → C. A version that cannot be read counts as the newest. */
export function membershipProtocolOf(k0sVersion: string): MembershipProtocol {
    const version = minorOf(k0sVersion);
    if (version?.major !== 1) return "C";
    const { minor, patch } = version;
    const first = FIRST_PATCHES[minor];
    if (first === undefined) return minor < 34 ? "A" : "C";
    if (patch >= first.c) return "C";
    return patch >= first.b ? "B" : "A";
}
