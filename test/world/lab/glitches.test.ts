/** A frozen kubelet, a restart of k0s and dropped SSH connections neither weaken a guard nor fail a run. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { it } from "mocha";
import { assertCluster, eventually, waitForOutput, waitForStableNodes } from "./checks";
import { cordonedNodes, kubectl, listEtcdMembers, listNames } from "./inspect";
import { describeOnOwnLab, type DesiredNodes } from "./lab";
import { bootMachine, c1, c2, c3, type Machine, readLabFile, runOn, w1, w2 } from "./machines";
import { apply, readyPodsOf, replicasDuring } from "./pods";

/** Longer than the minute after which a NotReady Node counts as broken. */
const BROKEN_AFTER_MS = 65_000;
const KUBELET = "$(cat /run/k0s/kubelet.pid)";
/** Ends the children of sshd, except the session that runs this script. Prints the PID of each one that has ended. */
const END_SESSIONS = `
sshd=$(systemctl show -p MainPID --value ssh)
[ "$sshd" -gt 1 ] || exit 1
for pid in $(pgrep -P "$sshd" | grep -vx -e "$PPID" -e "$(ps -o ppid= -p "$PPID" | tr -d ' ')"); do
  if kill "$pid" && timeout 5 tail --pid="$pid" -s 0.1 -f /dev/null; then echo "$pid"; fi
done`;

function nodes(controllers: readonly Machine[], workers: readonly Machine[]): DesiredNodes {
    return { controllers, workers };
}

async function nodesOfReady(app: string): Promise<string[]> {
    return (await readyPodsOf(c1, app)).map(({ node }) => node);
}

/** Returns the number of sessions that it has ended. The test has none open meanwhile, so they are the provider's. */
async function dropSshAfter(check: () => Promise<unknown>): Promise<number> {
    await eventually(300, check);
    const outputs = await Promise.all([c1, c2, c3].map((machine) => runOn(machine, END_SESSIONS)));
    const ended = outputs.join("\n").match(/^\d+$/gm)?.length ?? 0;
    console.log(`lab: ended ${ended} SSH sessions`);
    return ended;
}

describeOnOwnLab("glitches", { controllers: [c1, c2] }, (lab) => {
    it("starts a database and two replicas on one worker", async () => {
        await lab().up(nodes([c1, c2], [w1]));
        await runOn(w1, "mkdir -p /srv/db");
        await apply(c1, await readLabFile("glitches.yaml"));
        await eventually(120, async () => assert.deepEqual(await nodesOfReady("db"), ["w1"]));
        await eventually(120, async () => assert.deepEqual(await nodesOfReady("shop"), ["w1", "w1"]));
    });

    it("keeps a replaced worker's local volume, although its frozen kubelet makes it count as broken", async () => {
        await runOn(w1, `kill -STOP ${KUBELET}`);
        await bootMachine(w2);
        await waitForOutput(120, c1, "k0s kubectl get node w1 --no-headers", /NotReady/);
        await sleep(BROKEN_AFTER_MS);
        const error = await lab().failingUp(nodes([c1, c2], [w2]));
        assert.match(error, /it stays in the cluster, because data .*\s+volume db .* exists only on Node w1/);
        assert.doesNotMatch(lab().output, /Node w1 has only just become NotReady/);
        await runOn(w1, `kill -CONT ${KUBELET}`);
        await eventually(120, async () => assert.deepEqual(await nodesOfReady("db"), ["w1"]));
    });

    it("drains a dropped worker whose k0s is stopped when its removal begins", async () => {
        await kubectl(c1, "delete statefulset/db pvc/data-db-0");
        await lab().up(nodes([c1, c2], [w1, w2]));
        await eventually(120, async () => assert.deepEqual(await nodesOfReady("shop"), ["w1", "w1"]));
        // A kubelet that has been frozen first reports its container runtime as down.
        await waitForStableNodes(c1);
        await sleep(20_000);
        await waitForStableNodes(c1);
        const restart = async (): Promise<void> => {
            await eventually(40, async () => assert.match(lab().output, /k0s does not respond, but Node w1/));
            await sleep(5000);
            await runOn(w1, "systemctl start k0sworker");
        };
        const replicas = await replicasDuring(c1, async () => {
            await runOn(w1, "systemctl stop k0sworker");
            await Promise.all([lab().up(nodes([c1, c2], [w2])), restart()]);
        });
        assert.ok(Math.min(...replicas) >= 1, `Ready replicas: ${replicas.join()}`);
        assert.deepEqual(await nodesOfReady("shop"), ["w2", "w2"]);
        assert.doesNotMatch(lab().output, /without a drain/);
        await assertCluster({ controllers: [c1, c2], workers: [w2], blank: [w1] });
    });

    it("replaces a controller in one run, although its SSH connections end during the join and the removal", async () => {
        await bootMachine(c3);
        lab().controllers.splice(0, Infinity, c1, c3);
        const ended = { join: 0, removal: 0 };
        const dropConnections = async (): Promise<void> => {
            ended.join = await dropSshAfter(async () => assert.equal((await listEtcdMembers(c1)).length, 3));
            ended.removal = await dropSshAfter(async () => {
                const isLeaving =
                    (await cordonedNodes(c1)).includes("c2") || !(await listNames(c1, "nodes")).includes("c2");
                assert.ok(isLeaving);
            });
        };
        const output = await lab().outputDuring(() =>
            Promise.all([lab().up(nodes([c1, c3], [w2])), dropConnections()]),
        );
        assert.ok(ended.join > 0 && ended.removal > 0, `ended SSH sessions: ${JSON.stringify(ended)}`);
        assert.doesNotMatch(output, /is unreachable/);
        await assertCluster({ controllers: [c1, c3], workers: [w2], blank: [c2] });
        assert.deepEqual(await cordonedNodes(c1), []);
    });
});
