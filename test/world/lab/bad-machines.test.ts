/** Replaces the only worker with three machines that cannot run its single replica, and then with one that can. */
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { MkeWorkerNode } from "pulumi-mke";
import { assertCluster, eventually } from "./checks";
import { cordonedNodes, jsonPath, listNames } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { bootMachine, c1, type Machine, machineAt, runOn, w1, w2, w3, w4, WORKER_FLAGS } from "./machines";
import { podsOf } from "./pods";
import { PrivateRegistry } from "./private-registry";

const w5 = machineAt("w5", 25);
const DRAIN_SECONDS = 45;
const APP = { name: "till", cpu: "500m", hostDirectory: "/mnt/shared" } as const;
const STARTED_AT = "{.status.containerStatuses[0].state.running.startedAt}";

describeOnOwnLab("new machines that cannot run an application", { controllers: [c1], balancer: false }, (lab) => {
    let registry: PrivateRegistry | undefined;

    async function prepare(machine: Machine, { canPull = true, canMount = true } = {}): Promise<void> {
        if (machine !== w1) await bootMachine(machine);
        await lab().placeImage(machine);
        if (canPull) await registry?.connect(machine);
        if (canMount) await runOn(machine, `mkdir -p ${APP.hostDirectory}`);
    }

    /** Previews and runs a program whose one worker has this machine. */
    async function up({ address }: Machine, flags: readonly string[] = []) {
        const program = (): Promise<void> => {
            new MkeWorkerNode("worker", {
                ...lab().inputs([c1]),
                host: address,
                installFlags: [...WORKER_FLAGS, ...flags],
                drain: { timeout: DRAIN_SECONDS },
            });
            return Promise.resolve();
        };
        let error = "";
        await lab().engine.preview(program);
        const output = await lab().outputDuring(async () => {
            await lab()
                .engine.up(program)
                .catch((failure: unknown) => (error = String(failure).replace(/\s+/g, " ")));
        });
        return { error, output };
    }

    /** The application's only pod, once it is Ready. */
    async function servingPod() {
        await eventually(60, async () =>
            assert.deepEqual(
                (await podsOf(c1, APP.name)).map(({ ready }) => ready),
                [true],
            ),
        );
        const [{ name, node } = assert.fail("no pod")] = await podsOf(c1, APP.name);
        return { name, node, startedAt: Date.parse(await jsonPath(c1, `pod ${name}`, STARTED_AT)) };
    }

    async function assertNothingLeft(): Promise<void> {
        const { name } = await servingPod();
        assert.deepEqual(await listNames(c1, "pods"), [name]);
        assert.deepEqual(await cordonedNodes(c1), []);
        assert.doesNotMatch(await jsonPath(c1, "nodes", "{.items[*].spec.taints[*].key}"), /pulumi-mke/);
    }

    /** The time from the eviction of one pod until the application's present pod started. */
    async function outageSecondsSince({ name }: { readonly name: string }): Promise<number> {
        const events = `events --field-selector involvedObject.name=${name},reason=Killing`;
        const evictedAt = Date.parse(await jsonPath(c1, events, "{.items[0].firstTimestamp}"));
        return ((await servingPod()).startedAt - evictedAt) / 1000;
    }

    before("runs the application on w1", async () => {
        registry = await PrivateRegistry.start();
        await prepare(w1);
        assert.equal((await up(w1)).error, "");
        await registry.deploy(c1, APP);
        assert.equal((await servingPod()).node, w1.name);
    });

    after("stops the registry", () => registry?.close());

    it("evicts nothing if the new machine cannot pull the image", async () => {
        const pod = await servingPod();
        await prepare(w2, { canPull: false });
        const { error } = await up(w2);
        assert.match(error, /ErrImagePull|ImagePullBackOff/);
        assert.deepEqual(await servingPod(), pod);
        await assertNothingLeft();
    });

    it("returns the pod to the old node if the new machine cannot mount its volume", async () => {
        const pod = await servingPod();
        await prepare(w3, { canMount: false });
        const { error } = await up(w3);
        assert.match(error, /\/mnt\/shared is not a directory/);
        assert.equal((await servingPod()).node, w1.name);
        const seconds = await outageSecondsSince(pod);
        console.log(`lab: the application was down for ${seconds} s, with a drain.timeout of ${DRAIN_SECONDS} s`);
        assert.ok(seconds <= DRAIN_SECONDS + 60);
        await assertNothingLeft();
    });

    it("evicts nothing if the new machine is too small", async () => {
        const pod = await servingPod();
        await prepare(w4);
        // All machines have the cores of this host, so the kubelet reserves most of them.
        const cores = Number(await jsonPath(c1, "node w1", "{.status.capacity.cpu}"));
        const { error } = await up(w4, [`--kubelet-extra-args=--system-reserved=cpu=${cores - 0.25}`]);
        assert.match(error, /too little free cpu for 1 pod \(default\/till-/);
        assert.deepEqual(await servingPod(), pod);
        await assertNothingLeft();
    });

    it("finishes in one run on a corrected machine, and warns only of the erasures", async () => {
        const pod = await servingPod();
        await prepare(w5);
        const { error, output } = await up(w5);
        assert.equal(error, "");
        assert.equal((await servingPod()).node, w5.name);
        console.log(`lab: the application was down for ${await outageSecondsSince(pod)} s`);
        await assertNothingLeft();
        await assertCluster({ controllers: [c1], workers: [w5], blank: [w1, w2, w3, w4] });
        assert.deepEqual(
            output.match(/warning: .*/g)?.filter((line) => !line.includes("removed and ERASED")),
            [],
        );
    });
});
