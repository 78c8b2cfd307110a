/** Tests a containerd drop-in that `containerd config dump` accepts, and with which the CRI plugin does not load. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { isBeforeMinor } from "../../../provider/model/versions/k0s-version";
import { assertCluster, eventually } from "./checks";
import { timed } from "./default-cluster";
import { jsonPath, k0sInvocationIds } from "./inspect";
import { type DesiredNodes, describeOnOwnLab, k0sUnderTest } from "./lab";
import { c1, runOn, w1 } from "./machines";
import { startPods } from "./pods";

const DIRECTORY = "/etc/k0s/containerd.d";
const REGISTRY = 'plugins."io.containerd.cri.v1.images".registry';
const GOOD = `version = 3\n[${REGISTRY}]\nconfig_path = "/etc/containerd/certs.d"\n`;
const BAD = `${GOOD}[${REGISTRY}.mirrors."docker.io"]\nendpoint = ["https://mirror.invalid"]\n`;
const RESTORED =
    /CRI plugin does not load after the change to \S+registry.toml[^]*old drop-ins were restored, and containerd works/;

function withDropIn(content?: string): DesiredNodes {
    const files = content === undefined ? {} : { [`${DIRECTORY}/registry.toml`]: { content } };
    return { controllers: [], workers: [w1], workerInputs: { files } };
}

describeOnOwnLab("a drop-in that stops containerd's CRI plugin", { controllers: [c1], balancer: false }, (lab) => {
    const listPodProcesses = (): Promise<string> => runOn(w1, "pgrep -x app");

    before("requires containerd 2", function () {
        if (isBeforeMinor(k0sUnderTest().version, 36)) this.skip();
    });

    it("joins a worker, which runs the containerd 2 that k0s has extracted", async () => {
        await lab().up(withDropIn(GOOD));
        await startPods(c1);
        const binary = await runOn(w1, 'readlink "/proc/$(cat /run/k0s/containerd.pid)/exe"');
        assert.equal(binary, "/var/lib/k0s/bin/containerd\n");
        assert.match(await jsonPath(c1, "node w1", "{.status.nodeInfo.containerRuntimeVersion}"), /^containerd:\/\/2/);
    });

    it("restores the old drop-in, and restarts neither k0s nor a pod", async () => {
        const [k0s, pods] = [await k0sInvocationIds([w1]), await listPodProcesses()];
        await timed("the failed edit", async () => assert.match(await lab().failingUp(withDropIn(BAD)), RESTORED));
        assert.equal(await runOn(w1, `cat ${DIRECTORY}/*`), GOOD);
        assert.match(await runOn(w1, "journalctl -u k0sworker | grep 'failed to load plugin'"), /`mirrors` cannot be/);
        await assertCluster({ controllers: [c1], workers: [w1] });
        assert.deepEqual([await k0sInvocationIds([w1]), await listPodProcesses()], [k0s, pods]);
    });

    it("passes its health checks after the program drops the file", async () => {
        await lab().up(withDropIn());
        assert.equal(await runOn(w1, `ls -A ${DIRECTORY}`), "");
    });

    it("deletes such a drop-in if it is new", async () => {
        assert.match(await lab().failingUp(withDropIn(BAD)), RESTORED);
        assert.equal(await runOn(w1, `ls -A ${DIRECTORY}`), "");
        await lab().up(withDropIn(), { refresh: true });
        assert.deepEqual((await lab().engine.outputsOf(w1.name))["drift"], []);
    });

    it("restores the old drop-in in the retry of a run that was killed after the write", async () => {
        await lab().up(withDropIn(GOOD));
        const k0s = await k0sInvocationIds([w1]);
        const isWritten = runOn(w1, `until grep -q mirrors ${DIRECTORY}/*; do sleep 0.1; done`);
        await Promise.all([lab().failingUp(withDropIn(BAD)), isWritten.then(() => lab().killRun())]);
        await lab().engine.cancel();
        await eventually(120, () => runOn(c1, "k0s kubectl get node w1 | grep NotReady"));
        assert.match(await lab().failingUp(withDropIn(BAD)), RESTORED);
        assert.equal(await runOn(w1, `cat ${DIRECTORY}/*`), GOOD);
        await lab().up(withDropIn(GOOD));
        await assertCluster({ controllers: [c1], workers: [w1] });
        assert.deepEqual([await k0sInvocationIds([w1]), await runOn(w1, "ls /etc/pulumi-mke")], [k0s, "node.json\n"]);
    });

    it("names the plugin if a new worker does not come up", async () => {
        await lab().up({ controllers: [] });
        const nodes = withDropIn(BAD);
        const error = await lab().failingUp({
            ...nodes,
            workerInputs: { ...nodes.workerInputs, timeouts: { ready: 30 } },
        });
        assert.match(error, /containerd's CRI plugin does not load.*correct the drop-ins/);
        await lab().up(withDropIn(GOOD));
        await assertCluster({ controllers: [c1], workers: [w1] });
    });
});
