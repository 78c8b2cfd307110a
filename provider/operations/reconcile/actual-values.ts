/** Reads the host's values of the declared inputs that the probe does not cover. Most nodes need no further command. */
import { withoutAddedSans } from "../../adapters/k0s/config";
import { configPathOf } from "../../adapters/k0s/paths";
import { findUneditableReason, setsVariable } from "../../adapters/k0s/unit-file";
import { Deadline } from "../../basics/deadline";
import { tryReadYaml } from "../../cluster/config-files";
import { findDifferingFlags } from "../../decide/declared/flags";
import { listWrittenPaths } from "../../decide/host/file-drift";
import { isOtherMachine, ownershipMarkerOf } from "../../decide/identity/identity";
import type { Situation } from "../../decide/tasks/facts";
import type { ActualValues, ServiceDefinition } from "../../model/settings/declared-values";
import { environmentHash } from "../../model/options/environment";
import { desiredSha256 } from "../../model/options/files";
import { usesDynamicConfig } from "../../model/machine/flags";
import type { HostFacts } from "../../model/host";
import { isImageBundle } from "../../model/machine/image-bundles";
import { nodeKindOf } from "../../model/inputs";
import { isObject, objectOrEmpty } from "../../model/raw-object";
import { readUnit } from "../../stages/service/read-unit";
import { commandDeadline } from "../../stages/timing";
import type { Session } from "./session";

export async function withActualValues(session: Session, situation: Situation): Promise<Situation> {
    const { host } = situation;
    const args = host?.units[nodeKindOf(session.inputs.role)]?.args;
    if (host === undefined || args === undefined || isOtherMachine(host, session.state)) return situation;
    const actualValues = {
        ...(await readConfigs(session, args)),
        differingFiles: await findDifferingFiles(session, host),
        service: await readService(session, host, args),
    };
    return { ...situation, actualValues };
}

async function readConfigs({ inputs, target, cluster }: Session, args: readonly string[]): Promise<ActualValues> {
    // k0s.yaml also shows which of the `files` holds the encryption keys.
    if (inputs.role === "worker" || (inputs.k0sConfig === undefined && Object.keys(inputs.files).length === 0))
        return {};
    const config = await tryReadYaml(target, configPathOf(args), commandDeadline());
    const object = usesDynamicConfig(args) ? await cluster.kube.dynamicConfig() : undefined;
    return {
        config: config === undefined ? undefined : withoutAddedSans(objectOrEmpty(config)),
        clusterConfig: isObject(object) ? object : undefined,
    };
}

/** An image bundle only has to exist, because hashing gigabytes would slow down every refresh. */
async function findDifferingFiles({ inputs, target }: Session, host: HostFacts): Promise<string[]> {
    const writtenPaths = listWrittenPaths(ownershipMarkerOf(host));
    const paths: string[] = [];
    for (const [path, file] of Object.entries(inputs.files)) {
        const checksum = writtenPaths.includes(path) ? undefined : desiredSha256(file);
        if (checksum === undefined) continue;
        const isInPlace = isImageBundle(path, inputs)
            ? await target.exists(path, commandDeadline())
            : (await target.sha256(path, Deadline.afterSeconds(inputs.timeouts.files))) === checksum;
        if (!isInPlace) paths.push(path);
    }
    return paths;
}

async function readService(
    { inputs, target }: Session,
    host: HostFacts,
    args: readonly string[],
): Promise<ServiceDefinition | undefined> {
    const { environment, installFlags, role } = inputs;
    const hasManagedEnvironment =
        host.environment === environmentHash(environment) || ownershipMarkerOf(host)?.environment !== undefined;
    const variables = hasManagedEnvironment ? [] : Object.entries(environment);
    if (host.init === "other" || variables.length + findDifferingFlags(args, installFlags).length === 0)
        return undefined;
    const kind = nodeKindOf(role);
    const content = await readUnit({ target, kind, hostFacts: host }, host.init, commandDeadline());
    if (content === undefined) return undefined;
    return {
        differingVariables: variables.flatMap(([name, value]) => (setsVariable(content, name, value) ? [] : name)),
        isEditable: findUneditableReason(content, host.init, kind, args) === undefined,
    };
}
