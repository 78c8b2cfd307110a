// @shards 4
import * as pulumi from "@pulumi/pulumi";
import { it } from "mocha";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { BALANCED, sharedInputs } from "../e2e/edits";
import { LANGUAGE_SCENES, type Operator, type Site } from "./language-scenes";
import { Cloud, Machine } from "../../world/support/machines";
import { installPlugin, RemoteCluster } from "../e2e/remote-cluster";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

class Attachment extends pulumi.dynamic.Resource {
    constructor(name: string) {
        super({ create: () => Promise.resolve({ id: name }) }, name, {});
    }
}

/** `refer`: what the language puts into a host's `dependsOn`. */
function argsOf<T>(scene: EndToEndScene, cloud: Cloud, site: Site, refer: (resource: Attachment) => T) {
    const hostOf = (name: string) => {
        const image = site.renewed?.includes(name) === true ? "new" : "old";
        const { address } = scene.sim.getHost(name);
        return { host: new Machine(name, { cloud: cloud.url, image, address }, { deleteBeforeReplace: true }).address };
    };
    const attached = (name: string) => {
        const resources = site.attachments?.ports.map((port) => new Attachment(`${name}-${port}`)) ?? [];
        return site.attachments?.as === "dependsOn"
            ? { opts: { dependsOn: resources.map(refer) } }
            : { triggers: resources.map(({ id }) => id) };
    };
    const controllers = Object.entries(site.controllers).map(([key, name]) => [key, hostOf(name)] as const);
    const workers = site.workers.map((name) => [name, { ...hostOf(name), ...attached(name) }] as const);
    return {
        controlPlane: { ...sharedInputs(scene), ...site.plane, hosts: Object.fromEntries(controllers) },
        pool: { ...sharedInputs(scene), ...site.pool, hosts: Object.fromEntries(workers) },
    };
}

const PROGRAMS: Readonly<Record<string, (scene: EndToEndScene, cloud: Cloud, site: Site) => object>> = {
    components(scene, cloud, site) {
        const { controlPlane, pool } = argsOf(scene, cloud, site, (resource) => resource);
        const plane = new MkeControlPlane("prod-controller", controlPlane);
        new MkeWorkerPool("prod-pool", { ...pool, cluster: plane.cluster });
        return {
            clusterId: Object.values(plane.nodes)[0]?.clusterId,
            kubeconfig: site.exportKubeconfig && plane.kubeconfig,
        };
    },
    plugin(scene, cloud, site) {
        const { controlPlane, pool } = argsOf(scene, cloud, site, ({ id }) => id);
        const { clusterId, kubeconfig } = new RemoteCluster({
            controlPlane,
            pools: { pool },
            exportKubeconfig: site.exportKubeconfig,
        });
        return { clusterId, kubeconfig };
    },
};

for (const [way, declare] of Object.entries(PROGRAMS)) {
    describeEngine(`a program with its own machines, through the ${way} @long`, (start) => {
        for (const { title, site, play } of LANGUAGE_SCENES) {
            it(title, async () => {
                const scene = await start(["c2", "c3", "w1", "w2"], BALANCED);
                const { sim, engine } = scene;
                await installPlugin(engine);
                for (const name of Object.values(site.controllers).slice(1))
                    sim.addJoinedNode(name, "controller+worker", BALANCED.config);
                for (const name of site.workers) sim.addJoinedNode(name, "worker");
                const cloud = await Cloud.start(sim, "c1");
                const program = (edit?: Partial<Site>) => () =>
                    Promise.resolve(declare(scene, cloud, { ...site, ...edit }));
                const up: Operator["up"] = (edit, options) => engine.up(program(edit), options);
                try {
                    await up();
                    await play({ ...scene, cloud, up, preview: (edit) => engine.preview(program(edit)) });
                } finally {
                    cloud.close();
                }
            });
        }
    });
}
