// @sampled
/** A replacement names the settings that the program does not declare, and keeps a node whose settings are needed. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram, SharedInputs } from "../../world/engine/scene-program";
import { RESOURCES } from "../../world/sim";
import { EDGE, editNode, label, pasted, runCloudController } from "../../world/engine/undeclared";

const start = { plain: true, cp: "c1", role: "controller", pools: { pool: "w1 w2" } } as const;
const UNDECLARED = /what the program does not declare/;
const SELINUX = "/etc/k0s/containerd.d/selinux.toml";
const GVISOR = "/etc/k0s/containerd.d/gvisor.toml";
const PROXY = "/etc/systemd/system/k0sworker.service.d/proxy.conf";
const LIMITS = "/etc/systemd/system/k0sworker.service.d/limits.conf";
const ROOT_DIR = "--kubelet-root-dir=/var/lib/kubelet";

const SOFTWARE_LABELS = {
    "beta.kubernetes.io/arch": "amd64",
    "beta.kubernetes.io/instance-type": "m5.large",
    "node.kubernetes.io/instance-type": "m5.large",
    "failure-domain.beta.kubernetes.io/zone": "eu-west-1a",
    "topology.kubernetes.io/region": "eu-west-1",
    "topology.kubernetes.io/zone": "eu-west-1a",
    "topology.k8s.aws/zone-id": "euw1-az1",
    "k8s.io/cloud-provider-aws": "0d1c4f",
    "topology.ebs.csi.aws.com/zone": "eu-west-1a",
    "projectcalico.org/ds-ready": "true",
    "feature.node.kubernetes.io/cpu-cpuid.AVX2": "true",
};

const workers = (hosts: string, inputs: SharedInputs = {}): Partial<SceneProgram> => ({
    pools: { pool: hosts },
    args: { pool: inputs },
});
const argsOf = ({ sim }: Scene, name: string) => sim.getHost(name).units.installed?.args.join(" ") ?? "";
const onWorkers = (flags: readonly string[]) => ({ w1: flags, w2: flags });

function write({ sim }: Scene, path: string, content: string): void {
    for (const name of ["w1", "w2"]) sim.getHost(name).files.write(path, content, 0o644);
}

function enforceSelinux({ sim }: Scene): void {
    for (const { options } of sim.hosts) Object.assign(options, { selinux: "enforcing", selinuxPackages: "policy" });
}

async function addIngress(scene: Scene) {
    const ingress = scene.apps.add({ name: "ingress", kind: "DaemonSet", nodeSelector: EDGE });
    await scene.wait(30);
    assert.equal(ingress.serving, 2);
    return ingress;
}

/** A setting that is needed, with the refusal that it causes, and evidence that a new worker has it. */
interface Need {
    readonly title: string;
    readonly start: Partial<SceneCase["start"]>;
    readonly use?: (scene: Scene) => unknown;
    readonly refusal: RegExp;
    readonly isOn: (scene: Scene, name: string) => boolean;
    /** What the advice asks for besides the inputs. */
    readonly extra?: SharedInputs;
}

const NEEDS: readonly Need[] = [
    {
        title: "a label that a DaemonSet selects",
        start: { beforeAdoption: (scene) => label(scene, "w1 w2", EDGE) },
        use: addIngress,
        refusal: /label example.com\/edge \(DaemonSet default\/ingress selects it, and fits no Node that stays\)/,
        isOn: (scene, name) => scene.node(name)?.metadata.labels?.["example.com/edge"] === "true",
    },
    {
        title: "a label that a pod selects",
        start: { installedWith: onWorkers(["--labels=example.com/edge=true"]) },
        use: (scene) => scene.apps.add({ name: "web", on: ["w1", "w2"], nodeSelector: EDGE }),
        refusal: /label example.com\/edge \(pod default\/web\S* selects it/,
        isOn: (scene, name) => scene.node(name)?.metadata.labels?.["example.com/edge"] === "true",
    },
    ...["--enable-cloud-provider=true", "--kubelet-extra-args=--cloud-provider=external"].map((flag) => ({
        title: `the cloud provider of ${flag}`,
        start: { installedWith: onWorkers([flag]), all: { triggers: [0] } },
        use: (scene: Scene) => runCloudController(scene, "w1 w2"),
        refusal: /cloud-provider \(Node w\d has a providerID\)[^]*also change `triggers`/,
        isOn: (scene: Scene, name: string) => scene.node(name)?.spec?.["providerID"] !== undefined,
        extra: { triggers: ["rejoin"] },
    })),
    {
        title: "the kubelet's directory, which a CSI driver mounts",
        start: { installedWith: onWorkers([ROOT_DIR]) },
        use: (scene) =>
            scene.apps.add({
                name: "csi",
                kind: "DaemonSet",
                volume: "hostPath",
                hostPath: "/var/lib/kubelet/plugins",
            }),
        refusal: /kubelet directory \/var\/lib\/kubelet \(DaemonSet default\/csi mounts it\)/,
        isOn: (scene, name) => argsOf(scene, name).includes(ROOT_DIR),
    },
    {
        title: "a drop-in that enables SELinux",
        start: {
            beforeAdoption(scene) {
                enforceSelinux(scene);
                write(scene, SELINUX, 'version = 3\n[plugins."io.containerd.cri.v1.runtime"]\nenable_selinux = true\n');
            },
        },
        refusal: /selinux.toml \(it confines the pods with SELinux\)/,
        isOn: ({ sim }, name) => sim.getHost(name).files.text(SELINUX)?.includes("enable_selinux") === true,
    },
    {
        title: "a drop-in that defines a pod's RuntimeClass",
        start: {
            beforeAdoption: (scene) =>
                write(
                    scene,
                    GVISOR,
                    'version = 3\n[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runsc]\nruntime_type = "io.containerd.runsc.v1"\n',
                ),
        },
        use(scene) {
            const runtimeClass = { metadata: { name: "gvisor" }, handler: "runsc" };
            scene.sim.cluster.store.create(RESOURCES.runtimeClasses, runtimeClass);
            scene.apps.add({ name: "web", on: ["w1", "w2"], runtimeClassName: "gvisor" });
        },
        refusal: /gvisor.toml \(pod default\/web\S* uses its RuntimeClass gvisor\)/,
        isOn: ({ sim }, name) => sim.getHost(name).files.isFile(GVISOR),
    },
];

/** Plays a replacement up to its refusal, and returns the errors. The old and the new workers are then both present. */
async function refuse(scene: Scene, need: Need, hosts: string): Promise<string> {
    await need.use?.(scene);
    await scene.wait(30);
    assert.equal(await scene.preview(workers(hosts)), "");
    assert.match(scene.warnings, /the successor of w1 would not get [^]*the old node's removal is refused/);
    const errors = await scene.tryUp(workers(hosts));
    assert.match(errors, need.refusal);
    assert.match(errors, /#undeclared-settings/);
    assert.doesNotMatch(errors, /ACCEPT_DEGRADED/);
    assert.deepEqual([scene.erased, scene.usable], [[], ["w1", "w2", "w3", "w4"]]);
    return errors;
}

/** Follows the advice of an error on giving a setting up. Returns the inputs that it names. */
function giveUp(scene: Scene, errors: string): SharedInputs {
    const advice = [...errors.matchAll(/To give up what is needed instead, (.*)/g)].map(([, text]) => text).join("\n");
    const [, names, key = ""] = /`kubectl label node ([^`]+) (\S+)-`/.exec(advice) ?? [];
    for (const name of names?.split(" ") ?? [])
        editNode(scene, name, ({ metadata }) => Reflect.deleteProperty(metadata.labels ?? {}, key));
    for (const [, path = "", address] of advice.matchAll(/delete (\S+) on ([\d.]+\d)/g))
        scene.sim.hosts.find((host) => host.address === address)?.files.remove(path);
    const [, inputs] = /declare `(.*?)`/.exec(advice) ?? [];
    return inputs === undefined ? {} : pasted(`add to the inputs of it:\n ${inputs}`);
}

const needScenes = NEEDS.flatMap((need, index): SceneCase[] => {
    // Alternates between a new `host` of the same resource, and a new resource.
    const [first = "", second = ""] = index % 2 === 0 ? ["w1=w3 w2=w4", "w3 w4"] : ["w3 w4", "w1=w3 w2=w4"];
    const keep: SceneCase = {
        title: `keeps the old workers for ${need.title}, until the printed inputs are pasted`,
        start: { ...start, ...need.start },
        async play(scene) {
            const errors = await refuse(scene, need, first);
            const inputs = pasted(errors, (path) => scene.sim.getHost("w1").files.text(path) ?? "");
            const fix = workers(first, { ...inputs, ...need.extra });
            assert.equal(await scene.preview(fix), "");
            assert.doesNotMatch(scene.warnings, UNDECLARED);
            await scene.up(fix);
            assert.doesNotMatch(scene.warnings, UNDECLARED);
            await scene.wait(30);
            assert.deepEqual(scene.usable, ["w3", "w4"]);
            assert.ok(need.isOn(scene, "w3") && need.isOn(scene, "w4"));
        },
    };
    const release: SceneCase = {
        title: `replaces the workers once ${need.title} is given up as advised`,
        start: { ...start, ...need.start },
        async play(scene) {
            const fix = workers(second, giveUp(scene, await refuse(scene, need, second)));
            assert.equal(await scene.preview(fix), "");
            await scene.up(fix);
            assert.deepEqual(scene.usable, ["w3", "w4"]);
        },
    };
    // Without the label, the pods could run nowhere, which stops the drain.
    return need.title.endsWith("a pod selects") ? [keep] : [keep, release];
});

const labelled = { ...start, beforeAdoption: (scene: Scene) => label(scene, "w1 w2", EDGE) };

const NVIDIA = "/etc/k0s/containerd.d/nvidia.toml";
const GPU = { "nvidia.com/gpu.present": "true" };
const DRIVER_BUILD_SECONDS = 240;

/** Like NVIDIA's GPU operator, labels each of these machines' Nodes, and writes a drop-in once the driver is built. */
async function runGpuOperator(scene: Scene, machines: string): Promise<void> {
    const { sim } = scene;
    const dropIn = 'version = 3\n[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.nvidia]\n';
    const operate = (name: string): void => {
        if (scene.node(name) === undefined) return void sim.world.clock.after(1, () => operate(name));
        label(scene, name, GPU);
        sim.world.clock.after(DRIVER_BUILD_SECONDS, () => sim.getHost(name).files.write(NVIDIA, dropIn, 0o644));
    };
    machines.split(" ").forEach(operate);
    sim.cluster.store.create(RESOURCES.runtimeClasses, { metadata: { name: "nvidia" }, handler: "nvidia" });
    scene.apps.add({
        name: "device-plugin",
        kind: "DaemonSet",
        nodeSelector: GPU,
        runtimeClassName: "nvidia",
        startSeconds: DRIVER_BUILD_SECONDS,
        readiness: "probe",
    });
    await scene.wait(DRIVER_BUILD_SECONDS + 60);
}

describeScenes("a node's undeclared settings", __filename, [
    ...needScenes,
    ...["w1=w3 w2", "w3 w2"].map((hosts): SceneCase => ({
        title: `do not include a drop-in that a DaemonSet writes minutes after the join (${hosts})`,
        start: { ...start, all: { timeouts: { ready: 600 } } },
        async play(scene) {
            await runGpuOperator(scene, "w1 w2 w3");
            scene.apps.add({ name: "model", on: ["w1", "w2"], runtimeClassName: "nvidia" });
            await scene.wait(30);
            await scene.up(workers(hosts));
            assert.deepEqual(scene.erased, ["w1"]);
            assert.doesNotMatch(scene.warnings, UNDECLARED);
        },
    })),
    {
        title: "only warn of a drop-in whose RuntimeClass no pod but a DaemonSet's uses",
        start,
        async play(scene) {
            await runGpuOperator(scene, "w1 w2");
            await scene.up(workers("w1=w3 w2"));
            assert.deepEqual(scene.erased, ["w1"]);
            assert.match(scene.warnings, /w3 lacks .*\s+containerd drop-in \S+nvidia.toml$/m);
        },
    },
    {
        title: "are named once in an adoption, without a variable's value, and a replacement with the printed inputs has them all",
        start: {
            ...start,
            installedWith: onWorkers([
                "--debug=true",
                "--profile=default",
                "--kubelet-extra-args=--max-pods=200 --pod-manifest-path=/etc/pods",
            ]),
            beforeAdoption(scene) {
                label(scene, "w1 w2", EDGE);
                const taints = [{ key: "reserved-for", value: "payments", effect: "PreferNoSchedule" }];
                for (const name of ["w1", "w2"])
                    editNode(scene, name, (node) => (node.spec = { ...node.spec, taints }));
                write(scene, PROXY, '[Service]\nEnvironment="HTTPS_PROXY=http://user:hunter2@proxy:3128"\n');
                write(scene, LIMITS, "[Service]\nLimitNOFILE=4096\n");
                write(scene, "/etc/pods/agent.yaml", "kind: Pod\n");
            },
        },
        async play(scene) {
            const warnings = scene.log.filter((line) => UNDECLARED.test(line));
            assert.equal(warnings.length, 1);
            assert.match(scene.log.join("\n"), /w\d: has the same undeclared settings as w\d/);
            assert.doesNotMatch(scene.log.join("\n"), /hunter2/);
            const inputs = pasted(scene.warnings, (path) => scene.sim.getHost("w1").files.text(path) ?? "");
            assert.deepEqual(inputs, {
                labels: EDGE,
                taints: ["reserved-for=payments:PreferNoSchedule"],
                installFlags: ["--debug=true", "--kubelet-extra-args=--max-pods=200 --pod-manifest-path=/etc/pods"],
                environment: { HTTPS_PROXY: "value of HTTPS_PROXY" },
                files: {
                    [LIMITS]: { content: "[Service]\nLimitNOFILE=4096\n" },
                    "/etc/pods/agent.yaml": { content: "kind: Pod\n" },
                },
            });
            assert.equal(await scene.refresh(), "");
            assert.doesNotMatch(scene.warnings, UNDECLARED);
            await scene.up(workers("w3 w2"));
            assert.match(
                scene.warnings,
                /w3 lacks .*label .*taint .*flag .*kubelet argument .*drop-in .*variable .*static pod/s,
            );
            assert.doesNotMatch(scene.warnings, /hunter2/);
            await scene.up({ ...workers("w3 w4"), per: { w4: inputs } });
            assert.doesNotMatch(scene.warnings, UNDECLARED);
            assert.deepEqual(scene.erased, ["w1", "w2"]);
        },
    },
    {
        title: "keep the shortest program's ingress in a replacement and its retry, although the other old worker still has the label",
        start: labelled,
        async play(scene) {
            const ingress = await addIngress(scene);
            for (const attempt of [1, 2])
                assert.match(await scene.tryUp(workers("w1=w3 w2=w4")), UNDECLARED, `${attempt}`);
            assert.deepEqual([scene.erased, ingress.serving], [[], 2]);
            assert.equal(await scene.preview(workers("w1=w3 w2=w4")), "");
            assert.match(scene.warnings, /the successor of w1 would not get [^]*ingress selects it/);
        },
    },
    {
        title: "only warn if the DaemonSet fits a worker that stays",
        start: labelled,
        async play(scene) {
            await addIngress(scene);
            await scene.up(workers("w3 w2"));
            assert.match(
                scene.warnings,
                /its successor w3 lacks what the program does not declare\s+label example.com\/edge\nTo keep/,
            );
        },
    },
    {
        title: 'only warn under `drain.protection: "none"`',
        start: { ...labelled, all: { drain: { protection: "none" } } },
        async play(scene) {
            await addIngress(scene);
            await scene.up(workers("w1=w3 w2=w4"));
            assert.match(scene.warnings, /DaemonSet default\/ingress selects it/);
        },
    },
    {
        title: "are not missed if another controller supplies the label after the join",
        start: labelled,
        async play(scene) {
            await addIngress(scene);
            scene.on(() => {
                for (const name of ["w3", "w4"].filter(
                    (one) => scene.node(one)?.metadata.labels?.["late"] === undefined,
                ))
                    if (scene.node(name)) {
                        label(scene, name, { late: "true" });
                        scene.sim.world.clock.after(45, () => label(scene, name, EDGE));
                    }
            });
            await scene.up(workers("w3 w4"));
            assert.doesNotMatch(scene.warnings, UNDECLARED);
        },
    },
    {
        title: "do not include what the program's own edit changes",
        start: {
            ...start,
            args: { pool: { labels: EDGE } },
            beforeAdoption: (scene) => label(scene, "w1 w2", { disk: "ssd" }),
        },
        async play(scene) {
            await addIngress(scene);
            await scene.up(workers("w1=w3 w2=w4", { labels: { disk: "nvme" } }));
            assert.doesNotMatch(scene.warnings, UNDECLARED);
        },
    },
    {
        title: "keep a worker whose value of a label is needed, although its successor declares another value",
        start: labelled,
        async play(scene) {
            await addIngress(scene);
            const edit = workers("w3 w4", { labels: { "example.com/edge": "false" } });
            assert.match(await scene.tryUp(edit), /label example.com\/edge \(DaemonSet default\/ingress selects it/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "keep the old workers for a DaemonSet's label if an earlier run added the new ones, until it is pasted",
        start: labelled,
        async play(scene) {
            const ingress = await addIngress(scene);
            await scene.up(workers("w1 w2 w3 w4"));
            const refusal = /because the removal loses .*\n.* \(DaemonSet default\/ingress selects it/;
            assert.match(await scene.preview(workers("w3 w4")), refusal);
            const errors = await scene.tryUp(workers("w3 w4"));
            assert.match(errors, refusal);
            assert.deepEqual([scene.erased, ingress.serving], [[], 2]);
            assert.equal(await scene.preview(workers("w3 w4", pasted(errors))), "");
            await scene.up(workers("w3 w4", pasted(errors)));
            assert.deepEqual([[...scene.erased].sort(), ingress.serving], [["w1", "w2"], 2]);
        },
    },
    {
        title: "let a shrink continue once its label is given up as advised @long",
        start: { ...labelled, plain: false },
        async play(scene) {
            await addIngress(scene);
            await scene.up(workers("w1 w2 w3"));
            const error = await scene.preview(workers("- - w3"));
            assert.match(error, /run `kubectl label node w1 w2 example.com\/edge-`/);
            assert.doesNotMatch(error, /timeouts\.ready/);
            for (const name of ["w1", "w2"])
                editNode(scene, name, ({ metadata }) => delete metadata.labels?.["example.com/edge"]);
            await scene.up(workers("- - w3"));
            assert.deepEqual(scene.usable, ["w3"]);
        },
    },
    {
        title: "do not stop a shrink for a DaemonSet that is broken, or that also selects a declared label @long",
        start: {
            ...start,
            per: { w1: { labels: { gpu: "true" } } },
            beforeAdoption: (scene) => label(scene, "w1", EDGE),
        },
        async play(scene) {
            scene.apps.add({ name: "driver", kind: "DaemonSet", nodeSelector: { ...EDGE, gpu: "true" } });
            scene.sim.getHost("w1").missingImages.add("broken");
            scene.apps.add({ name: "broken", kind: "DaemonSet", nodeSelector: EDGE });
            await scene.wait(60);
            await scene.up(workers("w2"));
            assert.match(scene.warnings, /the removal loses/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "stop neither a shrink that leaves a labelled Node, nor the replacement of a dead worker",
        start: { ...start, pools: { pool: "w1 w2 w5" }, beforeAdoption: (scene) => label(scene, "w1 w2", EDGE) },
        async play(scene) {
            await addIngress(scene);
            await scene.up(workers("w2 w5"));
            assert.doesNotMatch(scene.warnings, UNDECLARED);
            const { address } = scene.sim.getHost("w2");
            scene.sim.getHost("w2").powerOff();
            await scene.wait();
            await scene.up(workers("w2=w4 w5"), { env: { PULUMI_MKE_REMOVE_UNREACHABLE: address } });
            assert.deepEqual(scene.usable, ["w5", "w4"].sort());
        },
    },
    {
        title: "keep the old workers if the pasted cloud provider's flag has not given the new Nodes a providerID",
        start: { ...start, installedWith: onWorkers(["--enable-cloud-provider=true"]) },
        async play(scene) {
            runCloudController(scene, "w1 w2");
            const inputs = pasted(await scene.tryUp(workers("w3 w4")));
            assert.match(await scene.tryUp(workers("w3 w4", inputs)), /also change `triggers`/);
            await scene.tryUp(workers("w3 w4", { ...inputs, triggers: [1] }));
            assert.deepEqual(scene.erased, []);
            await scene.up(workers("w3 w4", { ...inputs, triggers: [2] }));
            assert.deepEqual(scene.usable.sort(), ["w3", "w4"]);
        },
    },
    {
        title: "stop a delete-first replacement for a needed flag, in its preview, and not for a label",
        start: { ...labelled, all: { triggers: [0] }, installedWith: onWorkers(["--enable-cloud-provider=true"]) },
        async play(scene) {
            await addIngress(scene);
            runCloudController(scene, "w1 w2");
            const edit = (inputs: SharedInputs) => ({ per: { w1: { triggers: ["new"], ...inputs } } });
            const errors = await scene.preview(edit({}));
            assert.match(
                errors,
                /its successor would not get [^]*--enable-cloud-provider \(Node w1 has a providerID\)/,
            );
            assert.match(await scene.tryUp(edit({})), UNDECLARED);
            assert.deepEqual(scene.erased, []);
            await scene.up(edit({ installFlags: pasted(errors).installFlags ?? [] }));
            assert.match(scene.warnings, /its successor would not get [^]* label example.com\/edge/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "include a control plane's taint that was removed with kubectl, if pods fit no other Node",
        start: {
            plain: true,
            cp: "c1 c2 c3",
            beforeAdoption(scene) {
                for (const name of ["c1", "c2", "c3"]) editNode(scene, name, ({ spec }) => delete spec?.["taints"]);
            },
        },
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["c1", "c2", "c3"] });
            await scene.wait(30);
            const cp = "c1=c4 c2=c5 c3=c6";
            const errors = await scene.tryUp({ cp });
            assert.match(errors, /--no-taints \(pod default\/web\S* does not tolerate the control plane's taint/);
            assert.equal(await scene.preview({ cp, plane: pasted(errors) }), "");
            await scene.up({ cp, plane: pasted(errors) });
            assert.deepEqual([scene.usable, web.serving], [["c4", "c5", "c6"], 3]);
        },
    },
    {
        title: "are named for a controller without a kubelet, except the flags that a join inherits",
        start: {
            ...start,
            cp: "c1 c2 c3",
            installedWith: Object.fromEntries(
                ["c1", "c2", "c3"].map((name) => [name, ["--enable-metrics-scraper=true", "--debug=true"]]),
            ),
        },
        async play(scene) {
            assert.match(scene.warnings, /not declare\s+flag --debug$/m);
            assert.equal(await scene.preview({ cp: "c1 c2" }), "");
            assert.doesNotMatch(scene.warnings, UNDECLARED);
            assert.equal(await scene.preview({ cp: "c1 c2 c4" }), "");
            assert.match(scene.warnings, /the successor of c3 would not get .* not declare\s+flag --debug$/m);
            await scene.up({ cp: "c1 c2 c4" });
            assert.match(scene.warnings, /its successor c4 lacks .* not declare\s+flag --debug$/m);
        },
    },
    {
        title: "are none in a cluster with k0sctl's defaults and the labels of cloud, CSI, Calico and feature discovery",
        start: {
            plain: true,
            cp: "c1 c2 c3",
            pools: { pool: "w1" },
            installedWith: Object.fromEntries(
                ["c1", "c2", "c3", "w1"].map((name) => [name, [`--kubelet-extra-args=--hostname-override=${name}`]]),
            ),
            beforeAdoption(scene) {
                label(scene, "c1 c2 c3 w1", SOFTWARE_LABELS);
                const mirrors =
                    'version = 3\n[plugins."io.containerd.cri.v1.images".registry]\nconfig_path = "/etc/certs.d"\n';
                for (const name of ["c1", "c2", "c3", "w1"])
                    scene.sim.getHost(name).files.write("/etc/k0s/containerd.d/registry.toml", mirrors, 0o644);
            },
        },
        async play(scene) {
            const printed = [...scene.log];
            // The second round replaces nodes that pulumi-mke has joined itself.
            for (const edit of [
                {
                    cp: "c1 c2 c3=c4",
                    ...workers("w2", { labels: EDGE, environment: { A: "1234" }, installFlags: ["--debug"] }),
                },
                { cp: "c1 c2 c5", ...workers("w2=w3") },
            ]) {
                assert.equal(await scene.preview(edit), "");
                printed.push(...scene.log);
                await scene.up(edit);
                printed.push(...scene.log);
            }
            assert.doesNotMatch(printed.join("\n"), /declare|could not (check what|read the settings)/);
        },
    },
    {
        title: "a new host is read as often for settings that it lacks, however many workers it may succeed",
        start: { ...start, pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            const probed: string[] = [];
            scene.sim.world.requests.intercept(({ type, what, host }) => {
                if (type === "ssh" && what === "probe") probed.push(host);
            });
            const countProbes = async (leaving: readonly string[], hosts: string, name: string): Promise<number> => {
                for (const { files } of leaving.map((one) => scene.sim.getHost(one))) {
                    files.write(LIMITS, "[Service]\nLimitNOFILE=4096\n", 0o644);
                    files.write(GVISOR, "version = 3\n", 0o644);
                }
                await scene.up(workers(hosts));
                assert.equal(scene.log.filter((line) => UNDECLARED.test(line)).length, 2 * leaving.length);
                return probed.splice(0).filter((host) => host === name).length;
            };
            const besideThree = await countProbes(["w1", "w2", "w3"], "w4 w5 w6", "w4");
            scene.addMachine("w7");
            assert.equal(besideThree, await countProbes(["w4"], "w7 w5 w6", "w7"));
        },
    },
    {
        title: "a join is refused before any change if the host lacks container-selinux, and so is its live preview",
        start: { ...start, beforeAdoption: enforceSelinux },
        async play(scene) {
            const { options, files } = scene.sim.getHost("w3");
            Object.assign(options, { selinuxPackages: "tools" });
            assert.match(await scene.preview(workers("w3 w2")), /lacks the package container-selinux/);
            assert.match(await scene.tryUp(workers("w3 w2")), /lacks the package container-selinux/);
            assert.equal(files.exists("/etc/pulumi-mke"), false);
            Object.assign(options, { selinuxPackages: "policy" });
            await scene.up(workers("w3 w2"));
        },
    },
]);
