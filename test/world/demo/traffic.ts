/** Sends requests to the demo's Kubernetes API and database, and counts the requests that fail. */
import { once } from "node:events";
import { request } from "node:https";
import { type AddressInfo, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type DemoCluster, LOAD_BALANCER } from "./cluster";

const INTERVAL_MS = 200;
const TIMEOUT_MS = 5000;

export interface RequestLog {
    sent: number;
    /** The reason of each failed request. */
    readonly failures: string[];
}

/** Writes to the Kubernetes API and to the database while `action` runs. No request is retried. */
export async function measureTraffic(cluster: DemoCluster, action: () => Promise<unknown>) {
    // Forwards a loopback port to the load balancer in the simulated network.
    const proxy = createServer((socket) => {
        const route = cluster.sim.world.network.route(undefined, LOAD_BALANCER, 6443);
        if (route.verdict === "open") route.accept(socket);
        else socket.destroy();
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const { port } = proxy.address() as AddressInfo;

    let isRunning = true;
    async function sendRepeatedly(send: (index: number) => Promise<void> | void): Promise<RequestLog> {
        const log: RequestLog = { sent: 0, failures: [] };
        while (isRunning) {
            try {
                await send(log.sent++);
            } catch (error) {
                log.failures.push((error as Error).message);
            }
            await sleep(INTERVAL_MS);
        }
        return log;
    }
    const [api, database] = await Promise.all([
        sendRepeatedly((index) => createConfigMap(cluster, port, `request-${index}`)),
        sendRepeatedly((index) => writeToDatabase(cluster, index)),
        action().finally(() => {
            isRunning = false;
            proxy.close();
        }),
    ]);
    return { api, database };
}

/** Sends an HTTPS request on a new connection, so that the load balancer picks a controller each time. */
function createConfigMap({ sim }: DemoCluster, port: number, name: string): Promise<void> {
    const { ca, admin } = sim.cluster.pki;
    const url = `https://127.0.0.1:${port}/api/v1/namespaces/default/configmaps`;
    const options = { ca, ...admin, method: "POST", agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) };
    return new Promise((resolve, reject) => {
        request(url, options, (response) => {
            response.resume();
            if (response.statusCode === 201) resolve();
            else reject(new Error(`HTTP ${String(response.statusCode)}`));
        })
            .on("error", reject)
            .end(JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name } }));
    });
}

/**
 * Simulated pods have no sockets, so this request is modelled. Like a Service, the model picks a pod that the API
 * reports as Ready. The write succeeds if that pod's container really runs, and a majority of the replicas is serving.
 */
function writeToDatabase({ database }: DemoCluster, index: number): void {
    const endpoints = database.pods.filter(({ isHealthy }) => isHealthy);
    if (endpoints[index % endpoints.length]?.isServing !== true) throw new Error("connection refused");
    if (database.serving <= database.replicas / 2) throw new Error("no quorum");
}
