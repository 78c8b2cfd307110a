/**
 * Installs real k0s nodes with the flags and files of mkectl, the installer of MKE 4. Neither mkectl nor MKE's operator
 * runs in the lab.
 */
import { randomBytes } from "node:crypto";
import { parse, stringify } from "yaml";
import { MKE_CRDS } from "../support/mke-crds";
import { API_ARGS, AUDIT_DIR, KUBELET_ROOT, mkectlFiles, mkectlFlags, PROFILES } from "../support/mkectl";
import { eventually } from "./checks";
import { DISABLED_COMPONENTS, GATEWAY, type Machine, runOn, PREFLIGHT_FLAGS, upload, readLabFile } from "./machines";
import { apply } from "./pods";

export const MKE_VERSION = "v4.1.0";
/** The `maxPods` of each worker profile. They differ, so a Node's pod capacity shows which profile it has loaded. */
export const MAX_PODS = { controller: 61, worker: 72 } as const;
const FILES = mkectlFiles(randomBytes(32).toString("base64"));
const READY_SECONDS = 300;

/** Installs k0s and waits until the Node is Ready. The machine joins through `via`, or else bootstraps the cluster. */
export async function installLikeMkectl(machine: Machine, kind: keyof typeof PROFILES, via?: Machine): Promise<void> {
    await upload(machine, process.env["K0S_BINARY"] ?? "", "/usr/local/bin/k0s");
    await runOn(machine, "chmod 755 /usr/local/bin/k0s && mkdir -p /etc/k0s");
    if (kind === "controller") await runOn(machine, `mkdir -p ${AUDIT_DIR}`);
    const files = {
        ...(kind === "controller" && { ...FILES, "/etc/k0s/k0s.yaml": await k0sYaml(machine) }),
        ...(via && { "/etc/k0s/k0stoken": await runOn(via, `k0s token create --role=${kind}`) }),
    };
    for (const [path, text] of Object.entries(files))
        await runOn(machine, `umask 077; ${printCommand(text)} > ${path}`);
    const flags = [
        ...mkectlFlags(kind, MKE_VERSION, DISABLED_COMPONENTS),
        ...PREFLIGHT_FLAGS,
        "--kubelet-extra-args=--event-qps=40",
        ...(kind === "controller" ? ["--config=/etc/k0s/k0s.yaml", "--enable-worker"] : []),
        ...(via ? ["--token-file=/etc/k0s/k0stoken"] : []),
    ];
    await runOn(machine, `k0s install ${kind} ${flags.join(" ")}`);
    if (kind === "controller")
        await runOn(machine, `chown kube-apiserver ${AUDIT_DIR} ${Object.keys(FILES).join(" ")}`);
    await runOn(machine, "k0s start");
    await eventually(READY_SECONDS, async () => {
        await runOn(via ?? machine, `k0s kubectl wait --for=condition=Ready node/${machine.name}`);
    });
}

/** Creates the MkeConfig object, in which MKE 4 lists the cluster's hosts. */
export async function createMkeConfig(
    controllers: readonly [Machine, ...Machine[]],
    workers: readonly Machine[],
): Promise<void> {
    const [first] = controllers;
    const create = (object: object): Promise<void> => apply(first, JSON.stringify(object));
    for (const crd of MKE_CRDS.filter(({ spec }) => spec.group === "mke.mirantis.com")) await create(crd);
    await runOn(first, "k0s kubectl create namespace mke");
    await runOn(first, "k0s kubectl wait --for=condition=Established crd/mkeconfigs.mke.mirantis.com");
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

async function k0sYaml({ address }: Machine): Promise<string> {
    const text = (await readLabFile("k0s.yaml")).replaceAll("EXTERNAL", GATEWAY).replaceAll("ADDRESS", address);
    const { spec, ...rest } = parse(text) as { spec: { api: object; workerProfiles: [{ values: object }] } };
    const workerProfiles = (["controller", "worker"] as const).map((kind) => ({
        name: PROFILES[kind],
        values: { ...spec.workerProfiles[0].values, maxPods: MAX_PODS[kind] },
    }));
    return stringify(
        { ...rest, spec: { ...spec, api: { ...spec.api, extraArgs: API_ARGS }, workerProfiles } },
        { aliasDuplicateObjects: false },
    );
}

/** Builds a shell command that prints the text. */
function printCommand(text: string): string {
    return `echo ${Buffer.from(text).toString("base64")} | base64 -d`;
}
