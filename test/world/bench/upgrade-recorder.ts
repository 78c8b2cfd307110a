/** Records what a lab cluster and its hosts report during an upgrade, independently of the tool that upgrades them. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { get, type RequestOptions } from "node:https";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import type { Layout } from "../lab/from-blank";
import { type Machine, runOn } from "../lab/machines";
import type { HostRecording, UpgradeRecording, WatchEvent } from "./upgrade-recording";

const WATCHED_PATHS = [
    "/api/v1/pods",
    "/api/v1/nodes",
    "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
];
const RECONNECT_MS = 1000;

/** Runs `upgrade`, and returns the watch events and the journals of k0s for that period. */
export async function recordUpgrade(layout: Layout, upgrade: () => Promise<unknown>): Promise<UpgradeRecording> {
    const { controllers, workers } = layout;
    const credentials = await adminCredentials(controllers[0]);
    const stop = new AbortController();
    const events = new Map<string, WatchEvent>();
    // Every API server is watched and the first copy of an event counts, so a restart of one server delays no event.
    const keepFirstCopy = (event: WatchEvent): void => {
        const key = `${event.object.metadata.uid} ${event.object.metadata.resourceVersion}`;
        if (!events.has(key)) events.set(key, event);
    };
    const watches = controllers.flatMap(({ address: host }) =>
        WATCHED_PATHS.map((path) =>
            watch({ ...credentials, host, port: 6443, path: `${path}?watch=true`, signal: stop.signal }, keepFirstCopy),
        ),
    );
    const start = Date.now();
    await upgrade().finally(() => stop.abort());
    const end = Date.now();
    await Promise.all(watches);
    const hosts = await Promise.all([...controllers, ...workers].map((machine) => readJournal(machine, start)));
    return { start, end, hosts, events: [...events.values()] };
}

/** Watches until the request's signal aborts, and reconnects whenever the API server is unavailable. */
async function watch(options: RequestOptions, onEvent: (event: WatchEvent) => void): Promise<void> {
    while (options.signal?.aborted === false) {
        try {
            // Without a listener, an error after the response has arrived would crash the process.
            const request = get(options).on("error", () => undefined);
            const [response] = (await once(request, "response")) as [IncomingMessage];
            for await (const line of createInterface({ input: response })) {
                const event = JSON.parse(line) as Omit<WatchEvent, "time">;
                if (["ADDED", "MODIFIED", "DELETED"].includes(event.type)) onEvent({ ...event, time: Date.now() });
            }
        } catch {
            // The API server is restarting, or the recording has ended.
        }
        await sleep(RECONNECT_MS);
    }
}

async function adminCredentials(controller: Machine): Promise<RequestOptions> {
    const { clusters, users } = parse(await runOn(controller, "cat /var/lib/k0s/pki/admin.conf")) as {
        readonly clusters: readonly [{ readonly cluster: Record<string, string> }];
        readonly users: readonly [{ readonly user: Record<string, string> }];
    };
    const decode = (base64 = ""): Buffer => Buffer.from(base64, "base64");
    return {
        ca: decode(clusters[0].cluster["certificate-authority-data"]),
        cert: decode(users[0].user["client-certificate-data"]),
        key: decode(users[0].user["client-key-data"]),
    };
}

async function readJournal(machine: Machine, since: number): Promise<HostRecording> {
    const units = "-u k0scontroller -u k0sworker";
    const journal = await runOn(machine, `journalctl -q ${units} -o short-unix --since @${Math.floor(since / 1000)}`);
    return { name: machine.name, journal };
}
