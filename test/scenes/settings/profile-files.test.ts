// @sampled
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";

const RESOLV = "/etc/kubelet/resolv.conf";
const CERT = "/etc/kubelet/serving.crt";
const resolvFile = { [RESOLV]: { content: "nameserver 192.0.2.53\n" } };
const withProfile = (name: string, values: object) => ({ k0sConfig: { spec: { workerProfiles: [{ name, values }] } } });

describeScenes("a file that a worker profile names", __filename, [
    {
        title: "is kept on the nodes that use the profile, until the profile no longer names it",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const plane = withProfile("default", { resolvConf: RESOLV });
            await scene.up({ all: { files: resolvFile }, plane });
            for (const holder of [
                { plane: { ...plane, files: resolvFile } },
                { args: { pool: { files: resolvFile } } },
            ])
                assert.match(await scene.tryUp({ plane, ...holder }), /still needs\s+.*resolv.conf/);
            await scene.up({ plane: withProfile("default", { resolvConf: "" }) });
            assert.ok(scene.sim.hosts.every(({ files }) => !files.exists(RESOLV)));
        },
    },
    {
        title: "is neither required nor kept on nodes with another profile",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const plane = withProfile("gpu", { resolvConf: RESOLV, tlsCertFile: CERT });
            await scene.up({ all: { files: resolvFile }, plane });
            await scene.up({ cp: "c1 c2 c3", pools: { pool: "w1 w2" }, plane });
            const joinWarnings = scene.warnings;
            await scene.refresh();
            assert.doesNotMatch(joinWarnings + scene.warnings, /\/etc\/kubelet/);
        },
    },
    {
        title: "is copied to a joining host that lacks it, unless it is a serving certificate",
        remainingDrift: /serving\.crt is missing/,
        start: { cp: "c1" },
        async play(scene) {
            const filesOf = (name: string) => scene.sim.getHost(name).files;
            filesOf("c1").write(RESOLV, "of c1");
            filesOf("c1").write(CERT, "of c1");
            filesOf("c3").write(RESOLV, "of c3");
            const plane = withProfile("default", { resolvConf: RESOLV, tlsCertFile: CERT });
            await scene.up({ plane });
            await scene.up({ cp: "c1 c2 c3", pools: { pool: "w1" }, plane });
            assert.match(scene.warnings, /missing files.*\s+.*serving.crt/);
            assert.deepEqual(
                ["c2", "c3", "w1"].map((name) => [filesOf(name).text(RESOLV), filesOf(name).exists(CERT)]),
                [
                    ["of c1", false],
                    ["of c3", false],
                    ["of c1", false],
                ],
            );
        },
    },
    {
        title: "is reported by a refresh if a worker lacks it",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            await scene.up({ plane: { files: resolvFile, ...withProfile("default", { resolvConf: RESOLV }) } });
            await scene.refresh();
            assert.equal(scene.warnings.match(/missing files.*\s+.*resolv.conf/g)?.length, 1);
        },
    },
]);
