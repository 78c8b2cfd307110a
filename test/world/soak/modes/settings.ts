/**
 * `--mode settings`: the user edits k0s's settings, well or badly, may repeat a failed or killed `up`, and reverts the edit.
 * After a successful `up`, the declared values are in effect and the cluster works. After the revert, it is as before.
 */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { withField } from "../../../../provider/model/settings/config-fields";
import { Scene } from "../../engine/scene";
import { hostsOf, namesIn, type SceneProgram } from "../../engine/scene-program";
import {
    SECOND_BALANCER,
    addSecondBalancer,
    clusterFaults,
    configsOf,
    controllersOf,
    kubeletServerOf,
    storedDrift,
    withSpec,
} from "../../engine/settings";
import { Manifests } from "../../sim/k0s/manifests";
import { helmChart, patchCoreDns, withCharts } from "../../support/k0s-config";
import { type Mode, runTrial } from "../driver";
import { PreviewAgreement } from "../invariants/preview";
import { recoveryViolations } from "../invariants/recovery";

interface SettingsEdit {
    readonly title: string;
    readonly program: Partial<SceneProgram>;
    /** Absent for a bad edit, with which no run may succeed. */
    readonly isInEffect?: (scene: Scene, manifests: Manifests) => boolean;
    /** The bad edit would be good if the same run created a cloud resource. */
    readonly defect?: "external";
}

const STEPS_PER_CONTROLLER = 22;
const WORKERS = ["w1", "w2"];
const runEverywhere = (text: string) => (scene: Scene) =>
    controllersOf(scene).every(({ config }) => JSON.stringify(config.raw.spec).includes(text));
const loadEverywhere =
    (text: string) =>
    ({ sim }: Scene) =>
        [...sim.cluster.kubelets.values()].every(({ loadedSpec }) => JSON.stringify(loadedSpec).includes(text));

const EDITS: readonly SettingsEdit[] = [
    {
        title: "node: an argument",
        program: withSpec({ api: { extraArgs: { "event-ttl": "2h" } } }),
        isInEffect: runEverywhere("event-ttl"),
    },
    { title: "node: a typo", program: withSpec({ scheduler: { extraArgs: { "no-such-flag": "1" } } }) },
    {
        title: "cluster: a chart",
        program: withSpec(withCharts(helmChart("ingress"))),
        isInEffect: ({ sim }, { charts }) => sim.cluster.store.list(charts).length === 1,
    },
    { title: "cluster: a missing chart", program: withSpec(withCharts(helmChart("broken"))) },
    { title: "cluster: a bad CoreDNS pod", program: withSpec(patchCoreDns("Deployment", "broken")) },
    {
        title: "cluster: a bad kube-proxy",
        program: withSpec({ network: { kubeProxy: { extraArgs: { broken: "1" } } } }),
    },
    { title: "cluster: a bad Corefile", program: withSpec(patchCoreDns("ConfigMap", "broken")) },
    {
        title: "workers: a profile",
        program: withSpec({ workerProfiles: [{ name: "default", values: { maxPods: 200 } }] }),
        isInEffect: loadEverywhere("maxPods"),
    },
    {
        title: "workers: a new address",
        program: withSpec({ api: { externalAddress: SECOND_BALANCER } }),
        isInEffect: (scene) => WORKERS.every((name) => kubeletServerOf(scene, name) === SECOND_BALANCER),
    },
    {
        title: "workers: a dead address",
        program: withSpec({ api: { externalAddress: "192.0.2.202" } }),
        defect: "external",
    },
    {
        title: "workers: node-local balancing",
        program: withSpec({ api: { externalAddress: null }, network: { nodeLocalLoadBalancing: { enabled: true } } }),
        isInEffect: loadEverywhere('"enabled":true'),
    },
    {
        title: "registration: no taints",
        program: { plane: { installFlags: ["--no-taints"] } },
        isInEffect: (scene) => ((scene.node("c1")?.spec?.["taints"] as unknown[] | undefined) ?? []).length === 0,
    },
    { title: "fixed: the pod CIDR", program: withSpec({ network: { podCIDR: "10.200.0.0/16" } }) },
    {
        title: "none: the CA's lifetime",
        program: withSpec({ api: { ca: { expiresAfter: "1000h" } } }),
        isInEffect: runEverywhere("1000h"),
    },
];

export const settingsMode: Mode = (options) =>
    runTrial(options, async (trial) => {
        const { sim, stack, random, checker } = trial;
        const { title, program, isInEffect, defect = "hidden" } = EDITS[options.seed % EDITS.length] ?? assert.fail();
        const cp = random.pick(["c1", "c1 c2 c3", "c1 c2 c3"]);
        const role = random.pick(["controller", "controller+worker"] as const);
        const start = {
            cp,
            role,
            pools: { pool: WORKERS.join(" ") },
            balancer: "spread",
            all: { timeouts: { ready: 200, api: 70 } },
        } as const;
        const scene = await Scene.adopt(sim, stack, start);
        addSecondBalancer(scene);
        const manifests = new Manifests(sim.cluster);
        sim.cluster.leader.holder = random.pick(controllersOf(scene));
        trial.recordTestedCase(`settings, ${title}`, ` on ${cp} (${role})`);
        const before = snapshotOf(scene);
        const agreement = new PreviewAgreement(scene, trial);
        checker.add(agreement);

        /** Returns the errors, or undefined if the run was killed. */
        const up = async (
            name: string,
            changes: Partial<SceneProgram>,
            mayBeKilled = false,
        ): Promise<string | undefined> => {
            if (checker.faults.kills === 0)
                await agreement.preview(changes, changes === program && !isInEffect ? defect : undefined);
            let errors = "";
            const run = (): Promise<unknown> =>
                trial.runCommand(name, async () => {
                    errors = await scene.tryUp(changes);
                    return scene.outcomes;
                });
            if (!mayBeKilled || !random.chance(0.6)) await run();
            else if (await trial.killDuring(STEPS_PER_CONTROLLER * namesIn(cp).length, run)) return undefined;
            // Some damage takes minutes to appear.
            await scene.wait();
            const faults = clusterFaults(scene, manifests);
            checker.require(faults.length === 0, `after ${name}: ${faults.join(", ")}`);
            if (errors === "") checker.report(...recoveryViolations(trial.sim, hostsOf(start)));
            return errors;
        };

        const firstErrors = await up("the edit", program, true);
        if (firstErrors !== undefined || !trial.drawTestCase(0.5, "a killed edit is reverted")) {
            const errors = firstErrors ?? (await up("the edit, again", program));
            if (isInEffect !== undefined)
                checker.require(errors === "" && isInEffect(scene, manifests), `the edit is not in effect: ${errors}`);
            else {
                if (checker.faults.kills === 0 && random.chance(0.5)) await scene.refresh();
                checker.require(errors !== "" && (await up("the retry", program)) !== "", "a bad edit succeeded");
            }
        }
        const revertErrors = (await up("the revert", {}, true)) ?? (await up("the revert, again", {}));
        // The refresh only reveals drift.
        await scene.refresh();
        const after = snapshotOf(scene);
        checker.require(
            revertErrors === "" && isDeepStrictEqual(after, before),
            `the revert left ${JSON.stringify(after)} ${revertErrors}`,
        );
    });

/** Omits `sans`, which keeps a former external address, and the first controller's seal, which its next restart loads. */
function snapshotOf(scene: Scene) {
    const withoutSans = (spec: object | null | undefined) => withField({ ...spec }, ["api", "sans"], undefined);
    return {
        drift: storedDrift(scene),
        files: configsOf(scene).map(({ spec }) => withoutSans(spec)),
        running: controllersOf(scene).map(({ config }, index) => [
            withoutSans(config.raw.spec),
            config.args.filter((argument) => index > 0 || !argument.startsWith("--token-file=")),
        ]),
        kubelets: [...scene.sim.cluster.kubelets].map(([name, { loadedSpec }]) => [
            loadedSpec?.workerProfiles,
            loadedSpec?.network?.nodeLocalLoadBalancing,
            scene.node(name)?.spec?.["taints"],
        ]),
        servers: WORKERS.map((name) => kubeletServerOf(scene, name)),
    };
}
