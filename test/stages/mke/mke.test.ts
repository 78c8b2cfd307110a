import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { KubeRequester } from "../../../provider/adapters/kube/requester";
import { MkeClient } from "../../../provider/adapters/kube/mke";
import type { MkeKube } from "../../../provider/adapters/kube";
import type { PatchOperation } from "../../../provider/model/mke";
import { planHostAddition, planHostRemoval } from "../../../provider/decide/mke/mke-hosts";
import { ApiError, LockError, RefusedError, TimeoutError } from "../../../provider/basics/errors";
import { checkVersions, checkVersionsToInstall } from "../../../provider/stages/checks/check-versions";
import { redistributeWorkloads, waitForAddons, waitForRelease } from "../../../provider/stages/mke/scale-mke";
import * as timing from "../../../provider/stages/timing";
import { nothingToDo, withWarning } from "../../../provider/stages/stage";
import { dryRunMkeRegistration, updateMkeConfig } from "../../../provider/stages/mke/update-mke-config";
import { cluster } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { type FakeResponse, fakeTransport } from "../../world/support/fake-transport";
import { fakeMke, mkeConfig, type MkeObjects, workload } from "../../world/support/fake-mke";
import {
    type OperationFixture,
    buildOperation,
    type OperationFixtureOptions,
} from "../../world/support/fake-operation";
import { stageOutcome, warningOf, withTimeouts } from "../../world/support/stage-outcome";
import { useFakeClock } from "../../world/support/fake-clock";

const OTHER = { role: "controller+worker", ssh: { address: "10.0.0.1", keyPath: "/k" } };
const OWN = { role: "controller+worker", ssh: { address: "10.0.0.3", user: "root", port: 22, keyPath: "/k" } };

interface MkeScene extends OperationFixture {
    readonly mke: MkeObjects;
}

function mkeScene(
    objects: MkeObjects,
    answers: Partial<MkeKube> = {},
    options: OperationFixtureOptions = {},
): MkeScene {
    const world = buildOperation({ cluster: cluster({ mke: true }), ...options });
    Object.assign(world.operation.cluster.kube, { mke: fakeMke(world.calls, objects, answers) });
    return { ...world, mke: objects };
}

describe("updating MkeConfig", () => {
    useFakeClock();

    it("writes the entry once and finds it the next time", async () => {
        const world = mkeScene({ config: mkeConfig({ hosts: [OTHER] }) });
        const hosts = (): unknown => world.mke.config?.hosts;
        assert.equal(await updateMkeConfig(world.operation, planHostAddition), true);
        assert.deepEqual(hosts(), [OTHER, OWN]);
        const again = await stageOutcome(world, async (operation) => {
            assert.equal(await updateMkeConfig(operation, planHostAddition), false);
        });
        assert.deepEqual(again, nothingToDo("listed already"));
        assert.equal(await updateMkeConfig(world.operation, planHostRemoval), true);
        assert.deepEqual(hosts(), [OTHER]);
        assert.equal(await updateMkeConfig(world.operation, planHostRemoval), false);
        assert.equal(callsStartingWith(world.calls, "mke patchConfig").length, 2);
    });

    it("recomputes the patch after a concurrent write", async () => {
        const theirs = { role: "worker", ssh: { address: "10.0.0.9" } };
        const objects: MkeObjects = { config: mkeConfig({ hosts: [OWN, OTHER] }) };
        const own = fakeMke([], objects);
        let faster = true;
        const patchConfig = (resourceVersion: string, operations: readonly PatchOperation[]): Promise<boolean> => {
            if (faster) objects.config = mkeConfig({ resourceVersion: "11", hosts: [theirs, OWN, OTHER] });
            faster = false;
            return own.patchConfig(resourceVersion, operations);
        };
        const world = mkeScene(objects, { patchConfig });
        await updateMkeConfig(world.operation, planHostRemoval);
        assert.deepEqual(objects.config?.hosts, [theirs, OTHER]);
    });

    it("waits while the webhook is unavailable, and reports the last error on a timeout", async () => {
        let away = 2;
        const failure = new ApiError({ stage: "asking", what: "failed calling webhook", code: 500, kind: "api-busy" });
        const objects: MkeObjects = { config: mkeConfig({ hosts: [OTHER] }) };
        const own = fakeMke([], objects);
        const patchConfig: MkeKube["patchConfig"] = async (at, operations) => {
            if ((away -= 1) >= 0) throw failure;
            return own.patchConfig(at, operations);
        };
        const world = mkeScene(objects, { patchConfig });
        assert.equal(await updateMkeConfig(world.operation, planHostAddition), true);

        const never = mkeScene(
            { config: mkeConfig({ hosts: [OTHER] }) },
            { patchConfig: () => Promise.reject(failure) },
        );
        await assert.rejects(
            updateMkeConfig(withTimeouts(never.operation, 0.05), planHostAddition),
            (error: Error) => error instanceof TimeoutError && /failed calling webhook/.test(error.message),
        );
    });

    it("writes nothing after losing the lock", async () => {
        const world: MkeScene = mkeScene(
            { config: mkeConfig({ hosts: [OTHER] }) },
            {
                patchConfig: () => {
                    world.loseLock();
                    return Promise.resolve(false);
                },
            },
        );
        await assert.rejects(updateMkeConfig(world.operation, planHostAddition), LockError);
        assert.equal(callsStartingWith(world.calls, "mke patchConfig").length, 1);
    });

    it("waits again if the MkeRelease stops being Ready just before the patch", async () => {
        const denied = new ApiError({ stage: "asking", what: "denied the request", code: 403 });
        const objects: MkeObjects = { config: mkeConfig({ hosts: [OTHER] }) };
        const own = fakeMke([], objects);
        let reads = 0;
        const world = mkeScene(objects, {
            releases: async () => [{ name: "mke-4.2.1", version: "v4.2.1", ready: (reads += 1) > 2, state: "" }],
            patchConfig: (at, operations) => (reads > 2 ? own.patchConfig(at, operations) : Promise.reject(denied)),
        });
        assert.equal(await updateMkeConfig(world.operation, planHostAddition), true);
    });

    it("fails with the webhook's rejection if it is repeated", async () => {
        const denied = new ApiError({ stage: "asking", what: "denied the request: too many", code: 403 });
        const objects: MkeObjects = { config: mkeConfig({ hosts: [OTHER] }) };
        const world = mkeScene(objects, { patchConfig: () => Promise.reject(denied) });
        await assert.rejects(updateMkeConfig(world.operation, planHostAddition), denied);
        assert.equal(callsStartingWith(world.calls, "mke patchConfig").length, 2);
    });

    it("warns where the CRD has no object", async () => {
        const world = mkeScene({});
        const why = "namespace mke has no MkeConfig, or several and none named mke";
        assert.deepEqual(
            await stageOutcome(world, (operation) => updateMkeConfig(operation, planHostAddition)),
            withWarning(`${why}, so \`spec.hosts\` is not updated`),
        );
        assert.deepEqual(await stageOutcome(world, dryRunMkeRegistration), nothingToDo(why));
    });

    it("is refused before anything is changed where the entry could not be written", async () => {
        const world = mkeScene({ config: mkeConfig({ hosts: [{ ...OWN, role: "worker" }] }) });
        await assert.rejects(
            dryRunMkeRegistration(world.operation),
            (error: Error) => error instanceof RefusedError && /Nothing was changed/.test(error.message),
        );
        assert.deepEqual(callsStartingWith(world.calls, "mke patchConfig"), []);
    });
});

describe("waiting for the MkeRelease", () => {
    useFakeClock();

    const release = (ready: boolean) => ({
        name: "mke-4.2.1",
        version: "v4.2.1",
        ready,
        state: "Ready=False webhook away",
    });

    it("waits until it is Ready again", async () => {
        const objects: MkeObjects = { config: mkeConfig({ hosts: [OTHER] }) };
        let looks = 0;
        const world = mkeScene(objects, { releases: async () => [release((looks += 1) > 2)] });
        assert.equal(
            await stageOutcome(world, (operation) => waitForRelease(operation, planHostAddition)),
            "mke-4.2.1",
        );
        assert.equal(looks, 3);
    });

    it("reports the release's status on a timeout", async () => {
        const world = mkeScene({ config: mkeConfig({ hosts: [OTHER] }), releases: [release(false)] });
        await assert.rejects(
            waitForRelease(withTimeouts(world.operation, 0.02), planHostAddition),
            /mke-4\.2\.1 is not Ready: Ready=False webhook away/,
        );
    });

    it("is skipped if no release matches or there is nothing to write", async () => {
        const unknown = mkeScene({ config: mkeConfig({ hosts: [OTHER], version: "v9" }), releases: [release(false)] });
        assert.equal(
            await stageOutcome(unknown, (operation) => waitForRelease(operation, planHostAddition)),
            "no MkeRelease found for v9",
        );
        const listed = mkeScene({ config: mkeConfig({ hosts: [OWN] }), releases: [release(false)] });
        assert.deepEqual(
            await stageOutcome(listed, (operation) => waitForRelease(operation, planHostAddition)),
            nothingToDo("not needed"),
        );
    });
});

describe("MKE's add-ons", () => {
    useFakeClock();

    it("count as stable immediately if the operator has observed the change", async () => {
        const world = mkeScene({ config: mkeConfig({ observedGeneration: 1 }), workloads: [workload("a")] });
        assert.equal(await stageOutcome(world, waitForAddons), "1 workload stable");
    });

    it("must stay stable for a while if the operator reports nothing", async () => {
        const objects: MkeObjects = { config: mkeConfig(), workloads: [workload("a")] };
        const world = mkeScene(objects);
        assert.match(
            warningOf(await stageOutcome(world, waitForAddons, 0.03)),
            /warning: incomplete, continuing: .* waiting to confirm/,
        );
        const { ADDONS_STABLE_MS } = timing;
        try {
            Object.assign(timing, { ADDONS_STABLE_MS: 1 });
            assert.equal(await stageOutcome(world, waitForAddons), "1 workload stable");
        } finally {
            Object.assign(timing, { ADDONS_STABLE_MS });
        }
    });

    it("cause only a warning if they do not scale", async () => {
        const world = mkeScene({ config: mkeConfig(), workloads: [workload("a", { updatedReplicas: 1 })] });
        assert.match(
            warningOf(await stageOutcome(world, waitForAddons, 0.02)),
            /warning: incomplete, continuing: .*mke\/a has 1 of 2 replicas updated/,
        );
    });

    it("are redistributed by restarting Helm-managed workloads in both namespaces", async () => {
        const restarts: string[] = [];
        const world = mkeScene(
            {
                config: mkeConfig({ observedGeneration: 1 }),
                workloads: [workload("a"), workload("b", { namespace: "k0rdent" }), workload("mine", { labels: {} })],
            },
            { restart: async ({ name }, at) => void restarts.push(`${name} ${at}`) },
        );
        assert.equal(await stageOutcome(world, redistributeWorkloads), "2 workloads restarted");
        assert.match(restarts.join(), /^a \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ,b \d{4}/);
    });

    it("cause only a warning if they cannot be restarted", async () => {
        const failure = new ApiError({ stage: "asking", what: "500", code: 500, kind: "api-busy" });
        const world = mkeScene(
            { config: mkeConfig(), workloads: [workload("a")] },
            { restart: () => Promise.reject(failure) },
        );
        assert.equal(
            warningOf(await stageOutcome(world, redistributeWorkloads)),
            "warning: incomplete, continuing: 500",
        );
    });
});

describe("comparing versions", () => {
    useFakeClock();

    it("refuses with the runbook's topic, for an add and for a removal", async () => {
        const plans = [{ name: "autopilot", state: "Schedulable" }];
        for (const check of [checkVersionsToInstall, checkVersions]) {
            const world = mkeScene({ config: mkeConfig(), plans });
            await assert.rejects(check(world.operation), (error: Error) => {
                assert.ok(error instanceof RefusedError);
                assert.equal(error.topic, "version-mismatch");
                assert.match(error.message, /plan autopilot is unfinished \(Schedulable\)/);
                return true;
            });
        }
    });

    it("checks the version to install only for an add", async () => {
        const { operation } = buildOperation();
        const k0s = { ...operation.inputs.k0s, version: "v1.35.4+k0s.0" };
        await assert.rejects(
            checkVersionsToInstall(buildOperation({ inputs: { k0s } }).operation),
            /v1\.35\.4\+k0s\.0 would be installed/,
        );
        assert.equal(await stageOutcome(buildOperation({ inputs: { k0s } }), checkVersions), "alike");
    });

    it("does not ask for MkeConfig where there is none", async () => {
        const world = buildOperation();
        await checkVersionsToInstall(world.operation);
        assert.deepEqual(callsStartingWith(world.calls, "mke"), ["mke plans"]);
    });
});

describe("a patch of MkeConfig that the API server finds invalid", () => {
    useFakeClock();

    const client = (now: string): MkeClient => {
        const answer = ({ method }: { readonly method: string }): FakeResponse =>
            method === "PATCH"
                ? { status: 422, text: "it does not fit" }
                : { json: { metadata: { name: "mke", resourceVersion: now } } };
        return new MkeClient(new KubeRequester(fakeTransport(answer)));
    };

    it("is a conflict where the object has changed, and an error where it has not", async () => {
        assert.equal(await client("11").patchConfig("10", []), false);
        await assert.rejects(client("10").patchConfig("10", []), /422 it does not fit/);
    });
});
