/**
 * Installs real k0s nodes with the flags and files of mkectl, the installer of MKE 4. Neither mkectl nor MKE's operator
 * runs in the lab.
 */
import { randomBytes } from "node:crypto";
import { parse, stringify } from "yaml";
import { MKE_CRDS } from "../support/mke-crds";
import { API_ARGS, AUDIT_DIR, KUBELET_ROOT, mkectlFiles, mkectlFlags, PROFILES } from "../support/mkectl";
import { eventually } from "./checks";
import { kubectl } from "./inspect";
import { k0sUnderTest } from "./lab";
import {
    DISABLED_COMPONENTS,
    GATEWAY,
    type Machine,
    PREFLIGHT_FLAGS,
    readLabFile,
    runOn,
    upload,
    writeFileCommand,
} from "./machines";
import { apply } from "./pods";

export const MKE_VERSION = "v4.1.0";
/** The `maxPods` of each worker profile. They differ, so a Node's pod capacity shows which profile it has loaded. */
export const MAX_PODS = { controller: 61, worker: 72 } as const;
/** The files that mkectl writes on each controller, with a random encryption key. */
const CONTROLLER_FILES = mkectlFiles(randomBytes(32).toString("base64"));
const READY_SECONDS = 300;

/** Installs k0s and waits until the Node is Ready. The machine joins through `via`, or else bootstraps the cluster. */
export async function installLikeMkectl(machine: Machine, role: keyof typeof PROFILES, via?: Machine): Promise<void> {
    await upload(machine, k0sUnderTest().localPath, "/usr/local/bin/k0s");
    await runOn(machine, "chmod 755 /usr/local/bin/k0s && mkdir -p /etc/k0s");
    if (role === "controller") await runOn(machine, `mkdir -p ${AUDIT_DIR}`);
    const files = {
        ...(role === "controller" && { ...CONTROLLER_FILES, "/etc/k0s/k0s.yaml": await k0sYaml(machine) }),
        ...(via && { "/etc/k0s/k0stoken": await runOn(via, `k0s token create --role=${role}`) }),
    };
    for (const [path, text] of Object.entries(files))
        await runOn(machine, `umask 077; ${writeFileCommand(path, text)}`);
    const flags = [
        ...mkectlFlags(role, MKE_VERSION, DISABLED_COMPONENTS),
        ...PREFLIGHT_FLAGS,
        "--kubelet-extra-args=--event-qps=40",
        ...(role === "controller" ? ["--config=/etc/k0s/k0s.yaml", "--enable-worker"] : []),
        ...(via ? ["--token-file=/etc/k0s/k0stoken"] : []),
    ];
    await runOn(machine, `k0s install ${role} ${flags.join(" ")}`);
    if (role === "controller")
        await runOn(machine, `chown kube-apiserver ${AUDIT_DIR} ${Object.keys(CONTROLLER_FILES).join(" ")}`);
    await runOn(machine, "k0s start");
    const waitForNode = `wait --for=condition=Ready node/${machine.name}`;
    await eventually(READY_SECONDS, () => kubectl(via ?? machine, waitForNode));
}

/** Creates the MkeConfig object, in which MKE 4 lists the cluster's hosts. */
export async function createMkeConfig(
    controllers: readonly [Machine, ...Machine[]],
    workers: readonly Machine[],
): Promise<void> {
    const [first] = controllers;
    const create = (object: object): Promise<void> => apply(first, JSON.stringify(object));
    for (const crd of MKE_CRDS.filter(({ spec }) => spec.group === "mke.mirantis.com")) await create(crd);
    await kubectl(first, "create namespace mke");
    await kubectl(first, "wait --for=condition=Established crd/mkeconfigs.mke.mirantis.com");
    const hosts = [...controllers, ...workers].map((machine) => ({
        role: workers.includes(machine) ? "worker" : "controller+worker",
        ssh: { address: machine.address, user: "root", port: 22, keyPath: "/keys/cluster.pem" },
    }));
    await create({
        apiVersion: "mke.mirantis.com/v1alpha1",
        kind: "MkeConfig",
        metadata: { name: "mke", namespace: "mke" },
        spec: {
            version: MKE_VERSION,
            hosts,
            kubelet: { kubeletRootDir: KUBELET_ROOT, extraArgs: { "event-qps": 40 } },
        },
    });
}

/** Returns the lab's k0s.yaml with mkectl's API server arguments and worker profiles. */
async function k0sYaml({ address }: Machine): Promise<string> {
    const text = (await readLabFile("k0s.yaml")).replaceAll("EXTERNAL", GATEWAY).replaceAll("ADDRESS", address);
    const { spec, ...rest } = parse(text) as { spec: { api: object; workerProfiles: [{ values: object }] } };
    const workerProfiles = (["controller", "worker"] as const).map((role) => ({
        name: PROFILES[role],
        values: { ...spec.workerProfiles[0].values, maxPods: MAX_PODS[role] },
    }));
    return stringify(
        { ...rest, spec: { ...spec, api: { ...spec.api, extraArgs: API_ARGS }, workerProfiles } },
        { aliasDuplicateObjects: false },
    );
}
