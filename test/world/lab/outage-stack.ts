/** A default cluster under the two plain resources and the real CLI, for scenes that break its API. */
import assert from "node:assert/strict";
import type { MkeControllerNodeArgs } from "pulumi-mke";
import { parse, stringify } from "yaml";
import type { RawObject } from "../../../provider/model/raw-object";
import { withField } from "../../../provider/model/settings/config-fields";
import { bundleOf, DEFAULT_FLAGS, defaultConfig, WITHOUT_PODS } from "./default-cluster";
import { k0sUnderTest, type Lab } from "./lab";
import { c1, type Machine, placeImage, runOn, upload, w1, writeFileCommand } from "./machines";

export const K0S_YAML = "/etc/k0s/k0s.yaml";
export const QUOTA = "spec.storage.etcd.extraArgs.quota-backend-bytes";
export const EVENT_TTL = "spec.api.extraArgs.event-ttl";
export const MIB = 2 ** 20;
/** A user whose requests pass through the authorizers, unlike the admin's. */
export const WRITER = "writer";
const DECLARED = { [QUOTA]: `${64 * MIB}`, [EVENT_TTL]: "1h" };
const WAIT_FOR_API = "timeout 300 sh -c 'until k0s status && k0s kubectl get --raw /readyz; do sleep 2; done'";

type Fields = Readonly<Record<string, string>>;

export interface Edit {
    /** Fields of `k0sConfig`, by their paths. */
    readonly fields?: Fields;
    readonly inputs?: Partial<MkeControllerNodeArgs>;
    /** For c1, the only controller that has a Node. */
    readonly labels?: Fields;
}

function withFields(config: object, fields: Fields): RawObject {
    return Object.entries(fields).reduce(
        (result, [path, value]) => withField(result, path.split("."), value),
        config as RawObject,
    );
}

/** Plain resources cannot create a cluster. */
export async function installFirstController(): Promise<void> {
    const k0s = k0sUnderTest();
    const bundle = await bundleOf(k0s);
    await placeImage(c1, bundle);
    await placeImage(w1, bundle);
    await upload(c1, k0s.localPath, "/usr/local/bin/k0s");
    const addresses = { "spec.api.address": c1.address, "spec.storage.etcd.peerAddress": c1.address };
    const config = stringify(withFields(await defaultConfig(), { ...DECLARED, ...addresses }));
    const commands = [
        "mkdir -p /etc/k0s && chmod 755 /usr/local/bin/k0s",
        writeFileCommand(K0S_YAML, config),
        `k0s install controller --config=${K0S_YAML} --enable-worker ${DEFAULT_FLAGS.join(" ")} && k0s start`,
        WAIT_FOR_API,
        `k0s kubectl create clusterrolebinding ${WRITER} --clusterrole=cluster-admin --user=${WRITER}`,
        "timeout 400 sh -c 'until k0s kubectl wait --for=condition=Ready node/c1; do sleep 2; done'",
    ];
    await runOn(c1, commands.join(" && "));
}

/** Declares `lab.controllers` and w1. */
export function declare(lab: Lab, { fields, inputs, labels = {} }: Edit = {}): Promise<void> {
    return lab.saveProgram({
        controllers: lab.controllers,
        workers: [w1],
        controllerInputs: { k0sConfig: withFields({}, { ...DECLARED, ...fields }) },
        inputsFor: ({ name }) => ({
            ...(name === c1.name ? { installFlags: DEFAULT_FLAGS, labels } : WITHOUT_PODS),
            ...inputs,
        }),
    });
}

/** Runs a shell command such as `pulumi up`. Returns its exit status, and its output with whitespace collapsed. */
export async function run(lab: Lab, command: string): Promise<{ readonly status: number; readonly output: string }> {
    console.log(`$ ${command}`);
    const start = lab.output.length;
    const { status } = await lab.engine.shell(`${command} --yes --suppress-progress >&2`);
    return { status, output: lab.output.slice(start).replace(/\s+/g, " ") };
}

export async function up(lab: Lab, flags = "--skip-preview"): Promise<string> {
    const { status, output } = await run(lab, `pulumi up ${flags}`);
    assert.equal(status, 0);
    return output;
}

export async function editByHand(machine: Machine, fields: Fields, { restarts = false } = {}): Promise<void> {
    const config = parse(await runOn(machine, `cat ${K0S_YAML}`)) as object;
    await runOn(machine, writeFileCommand(K0S_YAML, stringify(withFields(config, fields))));
    if (restarts) await runOn(machine, `systemctl restart k0scontroller && ${WAIT_FOR_API}`);
}
