/** Restores what the next start of k0s needs. No step here starts or stops k0s. */
import { buildInstallFlags } from "../../adapters/k0s/install-flags";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { parseK0sYaml, rewriteK0sYaml } from "../../adapters/k0s/yaml";
import { RUNTIME_CONFIG } from "../../adapters/kube/local-api-server";
import { beginChange } from "../../basics/cancel-scope";
import type { Deadline } from "../../basics/deadline";
import { reasonOf, recover, RefusedError } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { readYaml, type RuntimeConfig } from "../../cluster/config-files";
import { ENVIRONMENT_FLAGS, REGISTRATION_FLAGS } from "../../decide/host/unit-flags";
import { etcdArchitectureFlags } from "../../decide/host/etcd-architecture";
import { withMkeDefaults } from "../../decide/mke/node-defaults";
import { findLostSettings, withoutPendingFields, withoutRiskyFields } from "../../decide/repair/repair-next-start";
import { joinFlagValues, splitFlag } from "../../model/machine/flags";
import { describeDrift } from "../../model/drift-sentences";
import type { NodeInputs } from "../../model/inputs";
import type { StartProblem, StartRepair } from "../../model/machine/next-start";
import { objectOrEmpty } from "../../model/raw-object";
import { helperBinary } from "../files/stage-binary";
import { CONFIG_MODE, preserveConfig, renderJoinConfig } from "../files/write-configuration";
import { readMkeDefaults } from "../mke/node-defaults";
import type { HostOperation } from "../operation";
import { reprobe } from "../reprobe";
import { loggedStage, onlyIf } from "../stage";
import { serviceBinaryPath, stageUpgradeBinary } from "../upgrade/binary";
import { runK0sInstall } from "./install-service";

const STAGE = "repairing the next start of k0s";
const REPAIR_FAILURES = ["refused", "command-failed"] as const;

interface RepairRequest extends StartRepair {
    /** The inputs that k0s runs with. A changed input is applied afterwards, with its own checks. */
    readonly applied: NodeInputs;
}

type Restore = (operation: HostOperation, request: RepairRequest, path: string, deadline: Deadline) => Promise<void>;

/** In this order, because `k0s install` needs the binary and reads k0s.yaml. */
const RESTORES: readonly (readonly [kinds: readonly StartProblem["kind"][], restore: Restore])[] = [
    [["binary-missing", "binary-mode"], restoreBinary],
    [["config-missing", "config-invalid"], restoreConfig],
    [["unit-missing", "unit-masked"], restoreService],
    [["disabled"], ({ target, kind }, _request, _path, deadline) => target.service("enable", kind, deadline)],
];

/** A repair that fails only warns, because the node works. Its problem stays in the `drift` output. */
export const repairNextStart = onlyIf(
    (_: HostOperation, { repairs }: RepairRequest) => repairs.length > 0,
    loggedStage(
        STAGE,
        ({ timeouts }) => timeouts.binary,
        async (operation: HostOperation, request: RepairRequest, deadline: Deadline) => {
            beginChange(STAGE);
            let outcome = "done";
            for (const [kinds, restore] of RESTORES) {
                const problem = request.repairs.find(({ kind }) => kinds.includes(kind));
                if (problem === undefined) continue;
                await operation.heldLock.assertHeld();
                await recover(restore(operation, request, problem.path ?? "", deadline), REPAIR_FAILURES, (error) => {
                    operation.log.warn(`${describeDrift(problem.drift)}; the repair failed: ${reasonOf(error)}`);
                    outcome = "incomplete";
                });
            }
            Object.assign(operation, { hostFacts: await reprobe(operation, deadline), wasAlreadyChanged: true });
            return outcome;
        },
    ),
);

/** A running k0s still has its binary open. A stopped node gets its last version from the usual sources. */
async function restoreBinary(
    operation: HostOperation,
    { knownVersions: [version = ""], applied }: RepairRequest,
    path: string,
    deadline: Deadline,
): Promise<void> {
    const { target, hostFacts } = operation;
    const { pid } = hostFacts.nextStart ?? {};
    if (pid !== undefined) return target.restoreExecutable(path, pid, deadline);
    const change = { binary: path, from: version, to: version };
    const { k0s } = operation.inputs.k0s.version === version ? operation.inputs : applied;
    const inputs = { ...applied, k0s: { ...k0s, version } };
    const staged = await stageUpgradeBinary({ ...operation, inputs }, change, helperBinary(operation));
    if (!(await target.exists(path, deadline))) await target.moveFile(await staged.pathOf(deadline), path, deadline);
}

/** Writes the k0s.yaml that a join would write, provided that the controller loses no setting by that. */
async function restoreConfig(
    operation: HostOperation,
    { applied }: RepairRequest,
    path: string,
    deadline: Deadline,
): Promise<void> {
    const { target, cluster } = operation;
    const refusal = (what: string): RefusedError => new RefusedError({ stage: STAGE, host: target.address, what });
    if (path !== CONFIG_PATH) throw refusal("pulumi-mke did not write that file");
    if (cluster.missingConfigPath !== undefined) throw refusal(`${cluster.helperController.address} has none either`);
    const inherited = await renderJoinConfig({ ...operation, inputs: applied }, deadline);
    const [own, helper] = await Promise.all(
        [target, cluster.helperController].map(
            async (host) =>
                ((await readYaml(host, RUNTIME_CONFIG, deadline)) as RuntimeConfig | undefined)?.spec?.nodeConfig,
        ),
    );
    const versions = { running: own, applied: applied.k0sConfig, desired: operation.inputs.k0sConfig };
    const { size } = operation.clusterFacts.etcdSpace ?? {};
    const safe = withoutRiskyFields(
        objectOrEmpty(parseK0sYaml(inherited)),
        { ...versions, helper: cluster.config },
        size,
    );
    const content = rewriteK0sYaml(inherited, own === undefined ? safe : withoutPendingFields(safe, versions));
    const lost = own === undefined ? [] : findLostSettings(parseK0sYaml(content), { own, helper });
    if (lost.length > 0)
        throw refusal(`k0s runs with settings of its own, which ${RUNTIME_CONFIG} still has: ${shortList(lost)}`);
    await preserveConfig(operation, path, deadline);
    await target.writeFile(path, content, CONFIG_MODE, deadline);
}

/** Installs the service with the arguments of the running k0s. A masked service has no content to keep. */
async function restoreService(
    operation: HostOperation,
    { applied }: RepairRequest,
    path: string,
    deadline: Deadline,
): Promise<void> {
    const { target, kind, hostFacts } = operation;
    const joinFlags = buildInstallFlags(
        withMkeDefaults(applied, await readMkeDefaults(operation)),
        operation.peerAddress,
        etcdArchitectureFlags(applied.role, hostFacts.arch, applied.installFlags),
    );
    // The process shows neither the variables, nor the labels and taints that have changed without a restart.
    const isFromJoin = (flag: string): boolean =>
        [...ENVIRONMENT_FLAGS, ...REGISTRATION_FLAGS].includes(splitFlag(flag).name);
    const running = joinFlagValues((hostFacts.nextStart?.runningArgs ?? []).slice(2));
    const flags = [...running.filter((flag) => !isFromJoin(flag)), ...joinFlags.filter(isFromJoin)];
    const inputs = { ...applied, k0s: { ...applied.k0s, installPath: serviceBinaryPath(operation) } };
    const [existing] = await target.assets.statFiles([path], deadline);
    const isMask = existing?.kind === "other" || existing?.sizeAndMtime?.startsWith("0 ") === true;
    if (isMask) await target.removeFiles([path], deadline);
    await runK0sInstall({ ...operation, inputs }, flags, deadline);
    await target.service("reread", kind, deadline);
    await target.service("enable", kind, deadline);
}
