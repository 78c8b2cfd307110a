/** Tests a worker that has its own kernel, cgroup v2 and a data disk. It is slow, so it runs only on request. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { MkeWorkerNode, type MkeWorkerNodeArgs } from "pulumi-mke";
import { assertCluster, eventually } from "./checks";
import { timed } from "./default-cluster";
import { describeOnOwnLab } from "./lab";
import { bootEmulatedMachine, c1, machineAt, readLabFile, runOn } from "./machines";
import { apply, readyPodsOf } from "./pods";

const worker = machineAt("vm1", 25);

/** volumes.yaml has a local volume and a host path on this disk. */
const MOUNT_DATA_DISK = `set -e
mkfs.ext4 -q /dev/vdb; mkdir /srv/volumes; echo '/dev/vdb /srv/volumes ext4 defaults 0 2' >>/etc/fstab; mount /srv/volumes
for name in db collector; do mkdir /srv/volumes/$name; echo $name >/srv/volumes/$name/file; done`;

/** The disruption budget in volumes.yaml blocks the drain, so the reset happens while the pods run. */
const DRAIN = { timeout: 5, protection: "none" } as const;

const readBootId = (): Promise<string> => runOn(worker, "cat /proc/sys/kernel/random/boot_id");

async function linesOf(command: string, pattern: RegExp): Promise<string[]> {
    return (await runOn(worker, command)).split("\n").filter((line) => pattern.test(line));
}

/** `app` is the binary of the pods' containers, and of their sandboxes. */
const listProcesses = (): Promise<string[]> => linesOf("ps -eo comm=", /^(app|k0s|kubelet|containerd.*)$/);
const listMounts = (): Promise<string[]> => linesOf("cat /proc/self/mounts", /k0s|kubelet|netns\/cni|^\/dev\/vdb /);

describeOnOwnLab("an emulated worker with cgroup v2", { controllers: [c1], balancer: false }, (lab) => {
    /** Unlike `Lab.up`, this sets no `preflight`, `installFlags` or `timeouts`. */
    function upWithWorker(step: string, inputs: Partial<MkeWorkerNodeArgs> = {}): Promise<number> {
        const { cluster } = lab().inputs([c1]);
        const args = { host: worker.address, connection: lab().connection, cluster, labels: { zone: "a" } };
        const program = async (): Promise<void> => {
            new MkeWorkerNode(worker.name, { ...args, drain: DRAIN, ...inputs });
        };
        return timed(step, () => lab().engine.up(program));
    }

    it("joins without a preflight waiver", async () => {
        await timed("the boot", () => bootEmulatedMachine(worker));
        assert.equal(await runOn(worker, "stat -fc %T /sys/fs/cgroup"), "cgroup2fs\n");
        await runOn(worker, MOUNT_DATA_DISK);
        await upWithWorker("the join");
        await assertCluster({ controllers: [c1], workers: [worker] });
        assert.doesNotMatch(await runOn(worker, "systemctl cat k0sworker"), /ignore-pre-flight-checks|--profile/);
    });

    it("returns to service after a reboot", async () => {
        const bootId = await readBootId();
        await upWithWorker("the reboot", { maintenance: { id: "1", reboot: "always" } });
        assert.notEqual(await readBootId(), bootId);
        await assertCluster({ controllers: [c1], workers: [worker] });
    });

    it("runs pods with volumes on the data disk", async () => {
        await apply(c1, await readLabFile("volumes.yaml"));
        await eventually(300, async () => assert.equal((await readyPodsOf(c1, "storage")).length, 2));
        assert.equal((await listMounts()).filter((line) => /^\/dev\/vdb \S+\/kubelet\/pods\//.test(line)).length, 2);
        assert.equal((await listProcesses()).filter((name) => name === "app").length, 4);
    });

    it("leaves no pod, mount or kubelet after its removal, and keeps the disk's data", async () => {
        await timed("the removal", () => lab().up({ controllers: [] }));
        await assertCluster({ controllers: [c1], blank: [worker] });
        assert.deepEqual(await listProcesses(), []);
        assert.deepEqual(
            (await listMounts()).map((line) => line.split(" ", 2).join(" ")),
            ["/dev/vdb /srv/volumes"],
        );
        assert.equal(await runOn(worker, "cat /srv/volumes/db/file /srv/volumes/collector/file"), "db\ncollector\n");
    });
});
