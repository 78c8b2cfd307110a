/**
 * What the scripts that reset a host found and did before deleting anything (`scripts/lib-*.sh`). An absent field means
 * "none".
 */
export interface ResetReport {
    /** Original paths of the files that were saved; in a dry run, the files that would be saved. */
    readonly preserved?: readonly string[];
    /** The directory they were saved in. */
    readonly destination?: string;
    /** Disks and symlink targets that were detached but not emptied. */
    readonly untouched?: readonly string[];
    /** Mount points that could not be unmounted. The script stopped. */
    readonly mounted?: readonly string[];
    /** Why files could not be saved. The script stopped. */
    readonly unpreservable?: string;
}

/** Separates a script's report lines from the rest of its output. */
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
