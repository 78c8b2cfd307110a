import assert from "node:assert/strict";
import type { JoinTokenState } from "../../../provider/model/options/join-token";
import { isScript } from "../../world/engine/events";
import { resetK0s } from "../../world/engine/manual-changes";
import { BALANCER_ADDRESS, type Scene } from "../../world/engine/scene";
import { addSecondBalancer, SECOND_BALANCER, withSpec } from "../../world/engine/settings";
import { RESOURCES } from "../../world/sim";
import { decodeToken } from "../../world/sim/k0s/token";
import { SimMke } from "../../world/sim/mke";
import { publishRelease } from "../../world/sim/release";
import { describeScenes } from "../../world/engine/describe-scenes";

const WITHOUT_TOKEN = { cp: "c1", role: "controller", balancer: "spread" } as const;
const start = { ...WITHOUT_TOKEN, token: {} };
const ONLY_TOKEN = { targets: ["token"] };

const stateOf = ({ stack }: Scene) => stack.state.get("token")?.outs as unknown as JoinTokenState;
const stepsOf = ({ outcomes }: Scene) => outcomes.filter(({ node }) => node === "token").map(({ method }) => method);
const isValid = (scene: Scene, { token } = stateOf(scene)) =>
    scene.sim.cluster.acceptsToken(decodeToken(token) ?? assert.fail("not a token"));

function upgradeTo({ sim }: Scene, version: string) {
    publishRelease(sim, version);
    return { plane: { upgrade: "in-place", k0s: { version } } } as const;
}

describeScenes("a join token", __filename, [
    {
        title: "survives the replacement of all controllers, and is revoked through their successors",
        start,
        async play(scene) {
            const first = stateOf(scene);
            await scene.up({ cp: "c2" });
            assert.deepEqual(
                [stepsOf(scene), stateOf(scene).userData, isValid(scene)],
                [["update"], first.userData, true],
            );
            await scene.refresh();
            await scene.up({ cp: "c2" });
            assert.deepEqual(stepsOf(scene), []);
            // The token still stores c2.
            await scene.up({ cp: "c3" }, { targets: ["cp-n1"] });
            scene.sim.getHost("c2").powerOff();
            await scene.refresh();
            assert.deepEqual(stateOf(scene).drift, []);
            await scene.up({ cp: "c3", token: { triggers: [1] } });
            assert.deepEqual(
                [stepsOf(scene), isValid(scene, first), isValid(scene)],
                [["create", "delete"], false, true],
            );
        },
    },
    {
        title: "follows an upgrade in the same run, whether controllers are upgraded or replaced",
        start,
        async play(scene) {
            const { tokenId } = stateOf(scene);
            for (const [cp, version] of [
                ["c1", "v1.36.4+k0s.0"],
                ["c2", "v1.36.5+k0s.0"],
                ["c3", "v1.37.0+k0s.0"],
            ] as const) {
                await scene.up({ cp, ...upgradeTo(scene, version) });
                assert.ok(stateOf(scene).userData.includes(`k0s-${version}-amd64`), version);
            }
            assert.equal(stateOf(scene).tokenId, tokenId);
        },
    },
    {
        title: "keeps the old minor version while a controller runs it",
        start,
        async play(scene) {
            const { k0sVersion } = stateOf(scene);
            scene.retarget("c1");
            const edit = { cp: "c2", ...upgradeTo(scene, "v1.37.0+k0s.0") };
            assert.notEqual(await scene.tryUp(edit), "");
            assert.equal(stateOf(scene).k0sVersion, k0sVersion);
            assert.match(scene.warnings, /which a controller still runs/);
            scene.retarget("c1 c2");
            await scene.up(edit);
            await scene.up(edit);
            assert.equal(stateOf(scene).k0sVersion, "v1.37.0+k0s.0");
        },
    },
    {
        title: "is replaced without a refresh when it is revoked, half expired or has an old address",
        start: { ...start, token: { expiresAfter: 1 } },
        async play(scene) {
            const faults = {
                revoked: () => scene.sim.cluster.invalidateToken(stateOf(scene).tokenId),
                "expires at": () => scene.wait(1810),
            };
            for (const [reason, cause] of Object.entries(faults)) {
                await cause();
                await scene.up();
                assert.deepEqual([stepsOf(scene), isValid(scene)], [["create", "delete"], true]);
                await cause();
                await scene.refresh();
                assert.match(stateOf(scene).drift.join(), new RegExp(reason));
                await scene.up();
                assert.deepEqual([stateOf(scene).drift, isValid(scene)], [[], true]);
            }
            addSecondBalancer(scene);
            await scene.up(withSpec({ api: { externalAddress: SECOND_BALANCER } }));
            assert.equal(stateOf(scene).joinAddress, `https://${SECOND_BALANCER}:6443`);
        },
    },
    {
        title: "is revoked by the run that rotates the SSH key and drops it, also without an expiry",
        start: { ...start, token: { expiresAfter: false } },
        async play(scene) {
            const state = stateOf(scene);
            assert.deepEqual([state.expiresAt, isValid(scene)], [undefined, true]);
            scene.sim.rotateKey();
            await scene.up({ token: undefined });
            assert.equal(isValid(scene, state), false);
        },
    },
    {
        title: "stays in the state while its cluster is unreachable, until it has expired",
        start: { ...start, token: { expiresAfter: 1 } },
        async play(scene) {
            scene.sim.getHost("c1").powerOff();
            await scene.refresh();
            assert.match(stateOf(scene).drift.join(), /could not be checked/);
            assert.match(
                await scene.destroy(ONLY_TOKEN),
                /may stay valid until[^]*pulumi state delete .*JoinToken::token/,
            );
            await scene.wait(4000);
            assert.deepEqual([await scene.destroy(ONLY_TOKEN), stateOf(scene)], ["", undefined]);
        },
    },
    {
        title: "follows a rebuilt cluster, and claims no revocation in a cluster that is gone",
        start,
        async play(scene) {
            const { sim } = scene;
            resetK0s(sim.getHost("c1"));
            const rebuilt = sim.bootstrapController("c2", { spec: { api: { externalAddress: BALANCER_ADDRESS } } });
            sim.getHost("c1").powerOff();
            await scene.up({ cp: "c2" }, ONLY_TOKEN);
            assert.equal(stateOf(scene).clusterId, rebuilt.id);
            assert.match(scene.warnings, /was not revoked/);
            resetK0s(sim.getHost("c2"));
            // A reset controller may only have been replaced.
            assert.match(await scene.destroy(ONLY_TOKEN), /may stay valid[^]*pulumi state delete/);
        },
    },
    {
        title: "keeps its predecessor valid if its create is killed",
        start,
        async play(scene) {
            const first = stateOf(scene);
            scene.once(isScript("token-create"), scene.kill);
            await scene.tryUp({ token: { triggers: [1] } });
            assert.deepEqual([stateOf(scene), isValid(scene)], [first, true]);
            await scene.up({ token: { triggers: [1] } });
            assert.deepEqual([isValid(scene, first), isValid(scene)], [false, true]);
        },
    },
    {
        title: "updates its user data for a Node name and for labels that a kubelet may set, and reverts it",
        start,
        async play(scene) {
            const { userData } = stateOf(scene);
            const labels = { "node.kubernetes.io/lifecycle": "spot", "topology.kubernetes.io/zone": "a" };
            await scene.up({ token: { labels, nodeNameCommand: "hostname -f" } });
            assert.deepEqual(stepsOf(scene), ["update"]);
            assert.match(stateOf(scene).userData, /--labels=node\S+=spot,topology\S+=a\n[^]*'hostname -f'/);
            await scene.up();
            assert.equal(stateOf(scene).userData, userData);
        },
    },
    {
        title: "is refused for bad inputs and on MKE, before any token is issued",
        start: WITHOUT_TOKEN,
        async play(scene) {
            const mistakes: [object, RegExp][] = [
                [{ expiresAfter: 0 }, /whole hours/],
                [{ labels: { "node-role.kubernetes.io/worker": "" } }, /cannot set labels/],
                [{ taints: ["a:NoSchedule", "a=b:NoSchedule"] }, /same key and effect/],
                [{ k0s: { version: "v1.36.3+k0s.2" } }, /the controllers' version/],
                [{ k0s: { mirror: "http://mirror.test" } }, /needs k0s.checksums/],
                [{ k0s: { checksums: { "k0s-v1.35.1+k0s.0-amd64": "0".repeat(64) } } }, /has no entry/],
                [{ kubeletRootDir: "/srv/node", dataDir: "/srv/node/k0s" }, /must not contain dataDir/],
                [{ installFlags: ["--profile=typo"] }, /no such worker profile/],
                [{ installFlags: ["--unknown-flag"] }, /k0s rejects `installFlags`: unknown flag: --unknown-flag/],
                [{ installFlags: ["--kubelet-extra-args=--hostname-override=a"] }, /use nodeNameCommand/],
                [{ labels: { "mynode.kubernetes.io/a": "" } }, /cannot set labels/],
                [{ environment: { LONG: "x".repeat(6000) } }, /16 KiB/],
            ];
            for (const [token, error] of mistakes) assert.match(await scene.tryUp({ token }), error);
            new SimMke(scene.sim.cluster, []);
            assert.match(await scene.tryUp({ token: {} }), /runs MKE/);
            assert.doesNotMatch(JSON.stringify(scene.sim.cluster.store.list(RESOURCES.secrets)), /bootstrap-token/);
        },
    },
    ...Object.entries({
        "has no external address": {},
        "leads to a single controller": { balancer: (sim: Scene["sim"]) => sim.getHost("c1").address },
    }).map(([reason, balancer]) => ({
        title: `is refused if the join address would not outlive the controllers: ${reason}`,
        start: { cp: "c1", ...balancer },
        async play(scene: Scene) {
            assert.match(await scene.tryUp({ token: {} }), new RegExp(`would not outlive[^]*${reason}`));
            assert.deepEqual(stepsOf(scene), ["check"]);
        },
    })),
]);
