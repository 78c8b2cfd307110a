/**
 * Checks pod networking and DNS with client.yaml: a client pod on each worker keeps requesting the Service `web` by
 * name, and logs each response. A served request logs "hello".
 */
import assert from "node:assert/strict";
import { eventually } from "./checks";
import { longestGapSeconds, MAX_GAP_SECONDS } from "./client-logs";
import { jsonPath, kubectl } from "./inspect";
import { type Machine, readLabFile } from "./machines";
import { apply, podsOf } from "./pods";

const START_SECONDS = 120;
/**
 * How long `kubectl logs` may fail. It needs a konnectivity agent, which restarts when the number of controllers
 * changes and must then connect to each controller again.
 */
const TUNNEL_SECONDS = 120;

/** The running client pods. Their logs are read through the Kubernetes API. */
export class Clients {
    private constructor(private readonly pods: readonly string[]) {}

    /** Returns once the client on each worker has had a response. */
    static async start(controller: Machine, workers: readonly Machine[]): Promise<Clients> {
        await apply(controller, await readLabFile("client.yaml"));
        await kubectl(controller, `rollout status deployment/web --timeout=${START_SECONDS}s`);
        await kubectl(controller, `rollout status daemonset/client --timeout=${START_SECONDS}s`);
        const pods = await podsOf(controller, "client");
        assert.deepEqual(pods.map(({ node }) => node).sort(), workers.map(({ name }) => name).sort());
        await eventually(START_SECONDS, async () => {
            for (const { name } of pods) assert.notDeepEqual(await requestsOf(name, controller), []);
        });
        return new Clients(pods.map(({ name }) => name));
    }

    /** Replaces any earlier clients, and asserts that a new pod on each worker reaches the Service by name. */
    static async assertReachable(controller: Machine, workers: readonly Machine[]): Promise<void> {
        await Clients.stop(controller);
        const { pods } = await Clients.start(controller, workers);
        for (const pod of pods)
            await eventually(START_SECONDS, async () =>
                assert.equal((await requestsOf(pod, controller)).at(-1)?.response, "hello"),
            );
        await Clients.stop(controller);
    }

    /** Deletes the clients, but keeps the Service and its pods. */
    private static async stop(controller: Machine): Promise<void> {
        await kubectl(controller, "delete daemonset client --ignore-not-found --cascade=foreground");
    }

    /** Asserts that `kubectl logs` works through every controller, and that no request has failed since the start. */
    async assertServed(controllers: readonly Machine[]): Promise<void> {
        for (const pod of this.pods) {
            let requests: readonly LoggedRequest[] = [];
            for (const controller of controllers) {
                await eventually(TUNNEL_SECONDS, async () => {
                    requests = await requestsOf(pod, controller);
                });
            }
            const failed = requests.filter(({ response }) => response !== "hello");
            console.log(`lab: ${pod} made ${requests.length} requests: ${failed.length} failed`);
            assert.deepEqual(failed, []);
            const gap = longestGapSeconds([...requests.map(({ time }) => Date.parse(time)), Date.now()]);
            assert.ok(gap < MAX_GAP_SECONDS, `${pod} made no request for ${gap} s`);
        }
        // A restarted container has a new log, which would hide its failures.
        const [controller = assert.fail("no controller")] = controllers;
        const restartCounts = "{.items[*].status.containerStatuses[0].restartCount}";
        assert.equal(await jsonPath(controller, "pods -l app=client", restartCounts), this.pods.map(() => 0).join(" "));
    }
}

interface LoggedRequest {
    readonly time: string;
    readonly response: string;
}

/** `k0s kubectl` uses the API server of its own host, which reaches the kubelet through konnectivity. */
async function requestsOf(pod: string, controller: Machine): Promise<LoggedRequest[]> {
    const log = await kubectl(controller, `logs --timestamps --request-timeout=20s ${pod}`);
    return [...log.matchAll(/^(\S+) (.*)$/gm)].map(([, time = "", response = ""]) => ({ time, response }));
}
