/** Tells a restarted kubelet from its predecessor, whose Node and pods stay Ready for 40 s. All lab machines share a clock. */

/** Prints `<node> <time of the last renewal>` for each Node. */
export const LIST_LEASES =
    "k0s kubectl -n kube-node-lease get leases --no-headers -o custom-columns=NAME:.metadata.name,RENEWED:.spec.renewTime";

/** A command that prints when the k0s service last started, in whole seconds since 1970. It fails if there was no start. */
export function printStartTime(isWorker: boolean): string {
    const show = `systemctl show -p ExecMainStartTimestamp --value k0s${isWorker ? "worker" : "controller"}`;
    return `started=$(${show}) && test -n "$started" && date -d "$started" +%s`;
}

/** A renewal in the second of the start may still be the old kubelet's. */
export function isRenewedSinceStart(leases: string, nodeName: string, startSeconds: number): boolean {
    const rows = leases.split("\n").map((line) => line.trim().split(/\s+/));
    const [, renewTime = ""] = rows.find(([name]) => name === nodeName) ?? [];
    return Date.parse(renewTime) >= (startSeconds + 1) * 1000;
}
