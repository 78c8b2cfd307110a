/** Tests controllers whose `host` is an IPv6 address in a cluster with IPv4 Services. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { SceneProgram } from "../../world/engine/scene-program";
import type { Scene } from "../../world/engine/scene";
import { K0S_YAML } from "../../world/engine/settings";

const START = { plain: true, cp: "c1 c2" } as const;
const [IPV4, IPV6] = ["10.93.0.99", "2001:db8::99"];

/** Adds the machine c9, which is declared by its IPv6 address. */
function withMachine({ sim }: Scene, addresses: string[], inputs = {}): Partial<SceneProgram> {
    sim.addHost("c9", { address: IPV6, addresses });
    return { cp: "c1 c2 c9", per: { c9: inputs } };
}

function assertUsesIpv4({ sim }: Scene): void {
    assert.ok(sim.members().some(({ peerAddress }) => peerAddress === IPV4));
    assert.match(sim.getHost("c9").files.text(K0S_YAML) ?? "", /\baddress: "?10\.93\.0\.99/);
}

const REFUSALS: Readonly<Record<string, readonly [addresses: string[], inputs: object, error: RegExp]>> = {
    "has no IPv4 address": [[], {}, /2001:db8::99.*10\.96\.0\.0\/12[^]*`privateAddress`/],
    "has an IPv6 `privateAddress`": [[IPV4], { privateAddress: IPV6 }, /2001:db8::99.*10\.96\.0\.0\/12/],
    "has several IPv4 addresses": [[IPV4, "10.94.0.99"], {}, /address family.*10\.94\.0\.99.*\s+set privateAddress/],
};

describeScenes("a controller with an IPv6 host in an IPv4 cluster", __filename, [
    {
        title: "joins with its IPv4 address, also when it is replaced",
        start: { ...START, all: { triggers: [0] } },
        async play(scene) {
            const program = withMachine(scene, [IPV4]);
            await scene.up(program);
            assertUsesIpv4(scene);
            await scene.up({ ...program, per: { c9: { triggers: ["1"] } } });
            assertUsesIpv4(scene);
        },
    },
    ...Object.entries(REFUSALS).map(([title, [addresses, inputs, error]]) => ({
        title: `is refused before it joins etcd if it ${title}`,
        start: START,
        async play(scene: Scene) {
            assert.match(await scene.tryUp(withMachine(scene, addresses, inputs)), error);
            assert.deepEqual([scene.sim.members().length, scene.sim.getHost("c9").units.installed], [2, undefined]);
        },
    })),
]);
