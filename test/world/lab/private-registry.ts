/**
 * A registry that needs a login, and a single replica that runs from it. The registry listens on this host's loopback
 * interface, and a machine reaches it only through the SSH tunnel of `connect`.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { containerImage } from "../support/registry-content";
import { CREDENTIALS, type FakeRegistry, fakeRegistry, REPOSITORY } from "../support/registry-server";
import { ServerProcess } from "../support/server-process";
import { kubectl } from "./inspect";
import { LAB_DIR, type Machine, runOn } from "./machines";
import { apply } from "./pods";

const TAG = "1";
const PULL_SECRET = "registry-login";
const TUNNEL_TIMEOUT_MS = 30_000;
const SSH_OPTIONS = [
    "IdentitiesOnly=yes",
    "StrictHostKeyChecking=no",
    "UserKnownHostsFile=/dev/null",
    "ExitOnForwardFailure=yes",
].flatMap((option) => ["-o", option]);

export interface PrivateApp {
    /** The name of the Deployment, and its label `app`. */
    readonly name: string;
    readonly cpu?: string;
    /** A directory that the pod mounts, and that its machine must have. */
    readonly hostDirectory?: string;
}

export class PrivateRegistry {
    /** How long the download of the image's layer takes. */
    pullSeconds = 0;
    private readonly tunnels: ServerProcess[] = [];

    private constructor(private readonly server: FakeRegistry) {}

    /** Call after a machine has booted, which builds the binary of the lab's pods. */
    static async start(): Promise<PrivateRegistry> {
        const app = extract(extract(readFileSync(join(LAB_DIR, "pause.tar")), "app.tar"), "app");
        // The second file makes the layer differ from that of the pause image, which every machine has.
        const image = containerImage({ app, private: Buffer.from("private") }, "/app");
        const layer = image.blobs.at(-1)?.content;
        const server = await fakeRegistry("basic", (blob) => (blob === layer ? registry.pullSeconds * 1000 : 0));
        await server.push(TAG, image);
        const registry: PrivateRegistry = new PrivateRegistry(server);
        return registry;
    }

    get image(): string {
        return `${this.server.name}/${REPOSITORY}:${TAG}`;
    }

    /** Lets the machine pull. containerd does not verify the certificate of a registry on the loopback interface. */
    async connect(machine: Machine): Promise<void> {
        const { name, storageName } = this.server;
        const forwards = [name, storageName].flatMap((address) => ["-R", `${address}:${address}`]);
        const key = ["-i", join(LAB_DIR, "key")];
        const tunnel = new ServerProcess("ssh", [...key, ...SSH_OPTIONS, "-N", ...forwards, `root@${machine.address}`]);
        this.tunnels.push(tunnel);
        const isListening = async (): Promise<boolean> => (await runOn(machine, "ss -ltn")).includes(storageName);
        await tunnel.waitUntil(isListening, TUNNEL_TIMEOUT_MS);
    }

    /** Creates a Deployment with one replica and its pull secret, and waits until the pod is Ready. */
    async deploy(controller: Machine, app: PrivateApp): Promise<void> {
        const login = JSON.stringify({ auths: { [this.server.name]: CREDENTIALS } });
        const secret = {
            apiVersion: "v1",
            kind: "Secret",
            metadata: { name: PULL_SECRET, namespace: "default" },
            type: "kubernetes.io/dockerconfigjson",
            stringData: { ".dockerconfigjson": login },
        };
        const items = [secret, deploymentOf(app, this.image)];
        await apply(controller, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
        await kubectl(controller, `rollout status deployment/${app.name} --timeout=180s`);
    }

    async close(): Promise<void> {
        await Promise.all(this.tunnels.map((tunnel) => tunnel.stop()));
        await this.server.close();
    }
}

function extract(archive: Buffer, file: string): Buffer {
    return execFileSync("tar", ["-xOf", "-", file], { input: archive, maxBuffer: 64 * 1024 * 1024 });
}

function deploymentOf({ name, cpu = "0", hostDirectory }: PrivateApp, image: string): object {
    const labels = { app: name };
    const mounts = hostDirectory === undefined ? [] : [{ name: "shared", mountPath: "/shared", readOnly: true }];
    const spec = {
        automountServiceAccountToken: false,
        terminationGracePeriodSeconds: 5,
        imagePullSecrets: [{ name: PULL_SECRET }],
        containers: [{ name: "app", image, resources: { requests: { cpu } }, volumeMounts: mounts }],
        volumes: mounts.map((mount) => ({ name: mount.name, hostPath: { path: hostDirectory, type: "Directory" } })),
    };
    return {
        apiVersion: "apps/v1",
        kind: "Deployment",
        metadata: { name, namespace: "default" },
        spec: { replicas: 1, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    };
}
