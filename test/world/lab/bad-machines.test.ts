/** Replaces the only worker with three machines that cannot run its single replica, and then with one that can. */
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { skipWithout } from "../support/prerequisites";
import { assertCluster, eventually } from "./checks";
import { cordonedNodes, jsonPath, listNames } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { bootMachine, c1, type Machine, machineAt, PREFLIGHT, runOn, w1, w2, w3, w4, WORKER_FLAGS } from "./machines";
import { podsOf, readyPodsOf } from "./pods";
import { PrivateRegistry } from "./private-registry";

const w5 = machineAt("w5", 25);
const DRAIN_SECONDS = 45;
const APP = { name: "till", cpu: "500m", hostDirectory: "/mnt/shared" } as const;
const READY_SINCE = '{.status.conditions[?(@.type=="Ready")].lastTransitionTime}';

describeOnOwnLab("new machines that cannot run an application", { controllers: [c1], balancer: false }, (lab) => {
    let registry: PrivateRegistry | undefined;

    async function prepare(machine: Machine, { canPull = true, canMount = true } = {}): Promise<void> {
        if (machine !== w1) await bootMachine(machine);
        await lab().placeImage(machine);
        if (canPull) await registry?.connect(machine);
        if (canMount) await runOn(machine, `mkdir -p ${APP.hostDirectory}`);
    }

    /** Runs `pulumi up`, with its preview, on a program whose one worker has this machine. */
    async function up({ address }: Machine, flags: readonly string[] = []) {
        const inputs = {
            defaults: "v1",
            host: address,
            cluster: { controllers: [c1.address] },
            connection: lab().connection,
            preflight: PREFLIGHT,
            installFlags: [...WORKER_FLAGS, ...flags],
            drain: { timeout: DRAIN_SECONDS },
        };
        await lab().engine.saveProgram(
            `new (require("pulumi-mke").MkeWorkerNode)("worker", ${JSON.stringify(inputs)});`,
        );
        let status = -1;
        const output = await lab().outputDuring(async () => (status = await lab().pulumi("up")));
        return { status, output: output.replace(/\s+/g, " ") };
    }

    /** The application's only pod, which must be Ready. */
    async function servingPod() {
        const [pod, ...others] = await podsOf(c1, APP.name);
        assert.ok(pod?.ready === true && others.length === 0, JSON.stringify([pod, ...others]));
        return { ...pod, readySince: Date.parse(await jsonPath(c1, `pod ${pod.name}`, READY_SINCE)) };
    }

    async function assertNothingLeft(): Promise<void> {
        assert.deepEqual(await listNames(c1, "pods"), [(await servingPod()).name]);
        assert.deepEqual(await cordonedNodes(c1), []);
        assert.doesNotMatch(await jsonPath(c1, "nodes", "{.items[*].spec.taints[*].key}"), /pulumi-mke/);
    }

    /** The time from the eviction of one pod until the application's present pod became Ready. */
    async function outageSecondsSince({ name }: { readonly name: string }): Promise<number> {
        const events = `events --field-selector involvedObject.name=${name},reason=Killing`;
        const evictedAt = Date.parse(await jsonPath(c1, events, "{.items[0].firstTimestamp}"));
        return ((await servingPod()).readySince - evictedAt) / 1000;
    }

    before("runs the application on w1", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        registry = await PrivateRegistry.start();
        await prepare(w1);
        assert.equal((await up(w1)).status, 0);
        await registry.deploy(c1, APP);
        assert.equal((await servingPod()).node, w1.name);
    });

    after("stops the registry", () => registry?.close());

    it("evicts nothing if the new machine cannot pull the image", async () => {
        const pod = await servingPod();
        await prepare(w2, { canPull: false });
        const { status, output } = await up(w2);
        assert.notEqual(status, 0);
        assert.match(output, /connection refused/);
        assert.deepEqual(await servingPod(), pod);
        await assertNothingLeft();
    });

    it("returns the pod to the old node if the new machine cannot mount its volume", async () => {
        const pod = await servingPod();
        await prepare(w3, { canMount: false });
        const { status, output } = await up(w3);
        assert.notEqual(status, 0);
        assert.match(output, /\/mnt\/shared is not a directory/);
        await eventually(60, async () => assert.equal((await servingPod()).node, w1.name));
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
        const { status, output } = await up(w4, [`--kubelet-extra-args=--system-reserved=cpu=${cores - 0.25}`]);
        assert.notEqual(status, 0);
        assert.match(output, /too little free cpu for 1 pod \(default\/till-/);
        assert.deepEqual(await servingPod(), pod);
        await assertNothingLeft();
    });

    it("finishes in one run on a corrected machine, without a warning", async () => {
        const pod = await servingPod();
        await prepare(w5);
        const { status, output } = await up(w5);
        assert.equal(status, 0);
        assert.doesNotMatch(output, /warning:/);
        assert.deepEqual(
            (await readyPodsOf(c1, APP.name)).map(({ node }) => node),
            [w5.name],
        );
        console.log(`lab: the application was down for ${await outageSecondsSince(pod)} s`);
        await assertNothingLeft();
        await assertCluster({ controllers: [c1], workers: [w5], blank: [w1, w2, w3, w4] });
    });
});
