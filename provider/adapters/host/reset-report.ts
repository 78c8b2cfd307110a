/**
 * Resetting a host empties the directories of k0s and the kubelet. To avoid losing other data, the reset scripts
 * (`scripts/lib-*.sh`) first unmount the volumes in those directories. They also save the files that must survive, such
 * as keys, logs and files that k0s did not create. This is the scripts' report on that preparation. An absent field
 * means "none".
 */
export interface ResetReport {
    /** Original paths of the files that were saved; in a dry run, the files that would be saved. */
    readonly preserved?: readonly string[];
    /** The directory on the host in which the `preserved` files were saved. */
    readonly destination?: string;
    /** Disks and symlink targets, such as a separate etcd disk, that were unmounted or unlinked but keep their data. */
    readonly untouched?: readonly string[];
    /** Mount points that could not be unmounted. The script stopped. */
    readonly mounted?: readonly string[];
    /** Why files could not be saved. The script stopped. */
    readonly unpreservable?: string;
}

/** Separates a script's report lines (a field name, a tab and a value) from the rest of its output. */
export function extractResetReport(output: string): { readonly report: ResetReport; readonly rest: string } {
    let report: ResetReport = {};
    const rest: string[] = [];
    for (const line of output.split("\n")) {
        const [kind, text = ""] = line.includes("\t") ? line.split("\t") : [];
        if (kind === "destination" || kind === "unpreservable") {
            report = { ...report, [kind]: text };
        } else if (kind === "preserved" || kind === "untouched" || kind === "mounted") {
            report = { ...report, [kind]: [...new Set(report[kind]).add(text)] };
        } else {
            rest.push(line);
        }
    }
    return { report, rest: rest.join("\n") };
}

export function isResetBlocked({ mounted, unpreservable }: ResetReport): boolean {
    return mounted !== undefined || unpreservable !== undefined;
}
