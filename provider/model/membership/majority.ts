/** How many of these voters etcd needs for quorum. */
export function majority(voters: number): number {
    return Math.floor(voters / 2) + 1;
}
