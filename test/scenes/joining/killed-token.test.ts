import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isScript, type Matcher } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import { RESOURCES } from "../../world/sim";

const start = { cp: "c1", role: "controller", balancer: "spread" } as const;
const FOREVER = { token: { expiresAfter: false } } as const;
const ROTATED = { token: { expiresAfter: false, triggers: [1] } } as const;
const isWriteOf =
    (path: string): Matcher =>
    ({ kind, detail }) =>
        kind === "api-write" && detail.includes(path);
const isLastWrite = isWriteOf("/secrets/bootstrap-token-");
const MOMENTS = {
    "k0s has issued it": isScript("token-create"),
    "it is recorded": isWriteOf("/namespaces/kube-system"),
    "it is complete": isLastWrite,
};

const storedId = ({ stack }: Scene): unknown => stack.state.get("token")?.outs["tokenId"];

function validIds({ sim }: Scene): string[] {
    const now = sim.world.clock.toEpochMs(sim.now);
    return sim.cluster.store.list(RESOURCES.secrets).flatMap(({ metadata: { name }, data }) => {
        const { expiration } = (data ?? {}) as { expiration?: string };
        const isExpired = expiration !== undefined && Date.parse(atob(expiration)) < now;
        return isExpired ? [] : (/^bootstrap-token-(.*)/.exec(name)?.[1] ?? []);
    });
}

async function killAt(scene: Scene, moment: Matcher, edit: object): Promise<void> {
    scene.once(moment, scene.kill);
    await scene.tryUp(edit);
    await scene.wait(180);
}

describeScenes("the token of a killed create", __filename, [
    ...Object.entries(MOMENTS).map(([when, moment]) => ({
        title: `is not valid after the retry, if the run is killed when ${when}`,
        start,
        async play(scene: Scene) {
            await killAt(scene, moment, FOREVER);
            assert.equal(storedId(scene), undefined);
            await scene.up(FOREVER);
            await scene.wait(180);
            assert.deepEqual(validIds(scene), [storedId(scene)]);
        },
    })),
    ...Object.entries({ reverted: FOREVER, dropped: { token: undefined } }).map(([what, edit]) => ({
        title: `is revoked if the resource is ${what} after a killed replacement`,
        start: { ...start, ...FOREVER },
        async play(scene: Scene) {
            const first = storedId(scene);
            await killAt(scene, isLastWrite, ROTATED);
            assert.equal(validIds(scene).length, 2);
            await scene.up(edit);
            assert.deepEqual(validIds(scene), what === "reverted" ? [first] : []);
        },
    })),
    {
        title: "is not confused with a token that `pulumi state delete` has released",
        start,
        async play(scene) {
            await killAt(scene, isLastWrite, FOREVER);
            await scene.up(FOREVER);
            const released = storedId(scene);
            scene.stack.state.delete("token");
            await scene.up(FOREVER);
            assert.deepEqual(validIds(scene).sort(), [released, storedId(scene)].sort());
        },
    },
]);
