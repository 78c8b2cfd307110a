/** The data in an application's `local` volumes. A pod writes to its volume when it starts and when it stops. */
import type { SimHost } from "../model/host";

export function directoryOf(claim: string): string {
    return `/mnt/${claim}`;
}

export class Contents {
    /** Each time that a pod found something other than the last written content of its claim. */
    readonly staleReads: string[] = [];
    private readonly lastWritten = new Map<string, string>();
    private readonly seen = new Set<string>();

    /** Each `content` is written only once. */
    write(claim: string, host: SimHost, content: string): void {
        if (this.seen.has(content)) return;
        this.seen.add(content);
        if (!this.isCurrentOn(host, claim)) this.staleReads.push(`${claim} on ${host.name}`);
        host.files.write(`${directoryOf(claim)}/data`, content);
        this.lastWritten.set(claim, content);
    }

    isCurrentOn({ files }: SimHost, claim: string): boolean {
        return !this.lastWritten.has(claim) || files.text(`${directoryOf(claim)}/data`) === this.lastWritten.get(claim);
    }

    /** The claim is gone, so a new one of that name starts empty. */
    forget(claim: string): void {
        this.lastWritten.delete(claim);
    }
}
