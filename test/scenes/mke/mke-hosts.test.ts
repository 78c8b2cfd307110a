import assert from "node:assert/strict";
import type { Simulation } from "../../world/sim";
import { hostEntry, MKE_CONFIGS, SimMke } from "../../world/sim/mke";
import { BALANCER_ADDRESS, type Scene, type SceneStart } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const PUBLIC = ["203.0.113.1", "203.0.113.2", "203.0.113.3"];

/** As in Mirantis' AWS tutorial, MkeConfig lists only public addresses, which no interface has. */
function tutorialCluster({ hasCloudInit }: { readonly hasCloudInit: boolean }): SceneStart {
    const balancer = (sim: Simulation): string => {
        const bootstrap = sim.bootstrapController.bind(sim);
        sim.bootstrapController = (...args) => {
            const result = bootstrap(...args);
            new SimMke(
                sim.cluster,
                PUBLIC.map((address) => hostEntry(address)),
            );
            return result;
        };
        for (const [index, address] of hasCloudInit ? PUBLIC.entries() : []) {
            const data = JSON.stringify({ ds: { "meta-data": { "public-ipv4": address } } }, undefined, 1);
            sim.getHost(`c${index + 1}`).files.write("/run/cloud-init/instance-data.json", data);
        }
        sim.addLoadBalancer(BALANCER_ADDRESS, ["c1", "c2", "c3", "c4", "c5", "c6"]);
        return BALANCER_ADDRESS;
    };
    return { cp: "c1 c2 c3", balancer };
}

function listed({ sim }: Scene): string[] {
    const hosts = sim.cluster.store.get(MKE_CONFIGS, "mke", "mke")?.spec?.["hosts"] as { ssh: { address: string } }[];
    return hosts.map(({ ssh }) => ssh.address).sort();
}

describeScenes("MkeConfig with public addresses", __filename, [
    {
        title: "is matched through cloud-init's data, and lists only the new controllers after a replacement",
        start: tutorialCluster({ hasCloudInit: true }),
        async play(scene) {
            assert.deepEqual(listed(scene), PUBLIC);
            assert.doesNotMatch(scene.warnings, /MkeConfig/);
            await scene.up({ cp: "c4 c5 c6" });
            assert.doesNotMatch(scene.warnings, /MkeConfig/);
            assert.deepEqual(
                listed(scene),
                ["c4", "c5", "c6"].map((name) => scene.sim.getHost(name).address),
            );
        },
    },
    {
        title: "lists a successor that has taken over its predecessor's public address",
        start: tutorialCluster({ hasCloudInit: true }),
        async play(scene) {
            const path = "/run/cloud-init/instance-data.json";
            scene.sim.getHost("c4").files.write(path, scene.sim.getHost("c3").files.text(path) ?? assert.fail());
            await scene.up({ cp: "c1 c2 c4" });
            assert.deepEqual(listed(scene), [scene.sim.getHost("c4").address, ...PUBLIC.slice(0, 2)]);
        },
    },
    {
        title: "gets no second entry for an adopted node, and its unmatched entries are named",
        start: tutorialCluster({ hasCloudInit: false }),
        async play(scene) {
            assert.deepEqual(listed(scene), PUBLIC);
            assert.match(scene.warnings, /not added.*\s+203.0.113.1, 203.0.113.2, 203.0.113.3/);
            await scene.up({ cp: "c1 c2 c4" });
            assert.match(scene.warnings, /none was removed.*\s+203.0.113.1, 203.0.113.2, 203.0.113.3/);
            assert.deepEqual(listed(scene), [scene.sim.getHost("c4").address, ...PUBLIC]);
        },
    },
]);
