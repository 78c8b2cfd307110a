/** Reads the request logs of client pods, to check that no request failed during an operation. */
import assert from "node:assert/strict";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { type BackgroundTask, repeatInBackground } from "./background";
import { LAB_DIR, type Machine } from "./machines";

/** Longer than a request's timeout. A longer gap in the logs means that no client was running. */
export const MAX_GAP_SECONDS = 15;

export interface ClientRequest {
    /** Milliseconds since 1970. */
    readonly time: number;
    /** The text that the client printed. */
    readonly body: string;
    readonly isServed: boolean;
    /** The name of the worker, and the whole log line. */
    readonly line: string;
}

/** A DaemonSet in the default namespace whose pods print one line per request. */
export interface ClientDaemonSet {
    readonly name: string;
    /** Matches the line of a request that was served. */
    readonly served: RegExp;
}

/** Returns the longest interval between consecutive timestamps, which are in milliseconds. */
export function longestGapSeconds(timestamps: readonly number[]): number {
    const times = [...timestamps].sort((a, b) => a - b);
    return Math.max(...times.map((time, index) => time - (times[index - 1] ?? time))) / 1000;
}

/** Collects the logs of client pods from the machines' disks, because a pod's log is deleted with it. */
export class ClientLogs {
    /** The latest contents of each log file, by path. */
    private readonly logs = new Map<string, { readonly worker: string; readonly text: string }>();
    private readonly collector: BackgroundTask;

    /** `daemonSet` defaults to the clients in client.yaml. */
    constructor(
        private readonly workers: readonly Machine[],
        private readonly daemonSet: ClientDaemonSet = { name: "client", served: /^hello$/ },
    ) {
        this.collector = repeatInBackground(500, () => this.collect());
    }

    async requests(): Promise<ClientRequest[]> {
        await this.collect();
        // The container runtime writes each line as "TIMESTAMP stdout F TEXT".
        return [...this.logs.values()].flatMap(({ worker, text }) =>
            [...text.matchAll(/^(\S+) stdout F (.*)$/gm)].map(([line, time = "", body = ""]) => ({
                time: Date.parse(time),
                body,
                isServed: this.daemonSet.served.test(body),
                line: `${worker}: ${line}`,
            })),
        );
    }

    /** Asserts that a client was always running and that no request failed since the timestamp `since`. */
    async assertServed(since = 0): Promise<void> {
        const requests = (await this.requests()).filter(({ time }) => time >= since);
        const failed = requests.filter(({ isServed }) => !isServed).map(({ line }) => line);
        console.log(`lab: ${this.logs.size} clients made ${requests.length} requests: ${failed.length} failed`);
        assert.deepEqual(failed, []);
        assert.notEqual(requests.length, 0);
        const gap = longestGapSeconds([...requests.map(({ time }) => time), Date.now()]);
        assert.ok(gap < MAX_GAP_SECONDS, `no client was running for ${gap} s`);
    }

    stop(): Promise<void> {
        return this.collector.stop();
    }

    private async collect(): Promise<void> {
        for (const { name } of this.workers) {
            const logRoot = join(LAB_DIR, "hosts", name, "root/var/log/pods");
            const files = await readdir(logRoot, { recursive: true }).catch(() => []);
            const prefix = `default_${this.daemonSet.name}-`;
            for (const file of files.filter((path) => path.startsWith(prefix) && path.endsWith(".log"))) {
                const text = await readFile(join(logRoot, file), "utf8").catch(() => undefined);
                if (text !== undefined) this.logs.set(join(logRoot, file), { worker: name, text });
            }
        }
    }
}
