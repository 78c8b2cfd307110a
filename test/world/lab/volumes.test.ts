/** Tests that resetting a worker keeps the data on its mounted volumes. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { it } from "mocha";
import { eventually, waitForOutput } from "./checks";
import { describeOnOwnLab } from "./lab";
import { c1, readLabFile, runOn, w1 } from "./machines";
import { apply, readyPodsOf } from "./pods";

/** The lab mounts a disk at /var/lib/k0s. This moves it to /data and leaves a symlink. */
const LINK_DATA_DIRECTORY = `set -e
mkdir -p /data; mount --bind /var/lib/k0s /data; umount /var/lib/k0s; rmdir /var/lib/k0s
mkdir /data/k0s; mv /data/images /data/k0s/; ln -s /data/k0s /var/lib/k0s
for name in db collector; do mkdir -p /srv/volumes/$name; echo $name >/srv/volumes/$name/file; done`;

const CNI_CONFIG = "/etc/cni/net.d/10-lab.conflist";

/** The disruption budget in volumes.yaml blocks the drain, so the reset happens while the volumes are mounted. */
const WITH_WORKER = {
    controllers: [],
    workers: [w1],
    workerInputs: { drain: { timeout: 5, protection: "none" } },
} as const;

/** Counts the lines of these files on w1 that match the pattern. */
async function countMatches(pattern: string, files: string): Promise<number> {
    return Number(await runOn(w1, `cat ${files} 2>/dev/null | grep -c '${pattern}' || true`));
}

describeOnOwnLab("a worker with mounted volumes and a symlinked data directory", { controllers: [c1] }, (lab) => {
    it("joins and mounts the volumes of a StatefulSet and a DaemonSet", async () => {
        await lab().placeImage(w1);
        await runOn(w1, LINK_DATA_DIRECTORY);
        await lab().up(WITH_WORKER);
        await apply(c1, await readLabFile("volumes.yaml"));
        await eventually(120, async () => assert.equal((await readyPodsOf(c1, "storage")).length, 2));
        assert.equal(await countMatches("/srv/volumes/.* /data/k0s/kubelet/pods/", "/proc/self/mountinfo"), 2);
        // Each pod has two such processes, because the lab's pause image has the same binary.
        assert.equal(await countMatches("^app$", "/proc/[0-9]*/comm"), 4);
    });

    it("protects its local volume while a restart of the CNI plugin makes it NotReady", async () => {
        await lab().up({ ...WITH_WORKER, workerInputs: { drain: { timeout: 5 } } });
        await runOn(w1, `mv ${CNI_CONFIG} /root/cni`);
        await waitForOutput(60, c1, "k0s kubectl get node w1 --no-headers", /NotReady/);
        // containerd notices a write, but not a file that is moved in.
        const recovery = sleep(20_000).then(() => runOn(w1, `cp /root/cni ${CNI_CONFIG}`));
        const error = await lab()
            .failingUp({ controllers: [] })
            .finally(() => recovery);
        assert.match(error, /exists only on Node w1/);
        assert.match(lab().output, /Node w1 has only just become NotReady/);
        assert.equal((await readyPodsOf(c1, "storage")).length, 2);
        await lab().up(WITH_WORKER);
    });

    it("keeps the volumes' data on removal, and leaves no credentials, mounts or containers", async () => {
        await runOn(w1, "echo mine >/var/lib/k0s/notes");
        await lab().up({ controllers: [] });
        assert.equal(await runOn(w1, "cat /srv/volumes/db/file /srv/volumes/collector/file"), "db\ncollector\n");
        assert.equal(await runOn(w1, "ls -A /var/lib/k0s/"), "");
        assert.equal(await countMatches("/k0s/", "/proc/self/mountinfo"), 0);
        assert.equal(await countMatches("^app$", "/proc/[0-9]*/comm"), 0);
        const preserved = await runOn(w1, "cd /var/lib/pulumi-mke/preserved/*/data/k0s && ls -A && cat notes");
        assert.equal(preserved, "notes\nmine\n");
        assert.match(lab().output, /k0s recommends rebooting/);
        assert.doesNotMatch(lab().output, /incomplete reset/);
    });

    it("joins again through the same symlink", async () => {
        await lab().up(WITH_WORKER);
        assert.equal(await runOn(w1, "readlink -e /var/lib/k0s/kubelet.conf"), "/data/k0s/kubelet.conf\n");
    });
});
