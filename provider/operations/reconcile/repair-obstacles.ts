/**
 * Finds out whether an update that only undoes a manual change would be refused. Such drift is then only reported, so
 * that it does not fail a run. Reads nothing for a node without such a change.
 */
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { bestEffort } from "../../basics/best-effort";
import { listRestorable } from "../../decide/declared/values";
import { versionConflicts } from "../../decide/host/component-versions";
import { findStartProblems } from "../../decide/host/next-start";
import type { Facts } from "../../decide/tasks/facts";
import type { HostFacts } from "../../model/host";
import { type Field, readField, withField } from "../../model/settings/config-fields";
import { readVersionFacts } from "../../stages/checks/check-versions";
import { inspectDropIns } from "../../stages/files/drop-ins";
import { inspectEditedConfig } from "../../stages/files/edited-config";
import { findMissingFiles } from "../../stages/files/files-in-use";
import { commandDeadline } from "../../stages/timing";
import type { Session } from "./session";

export async function withRepairObstacles(session: Session, facts: Facts): Promise<Facts> {
    const { host, cluster, nodeName, actualValues } = facts;
    if (host === undefined || actualValues === undefined || facts.isNew) return facts;
    const restored = listRestorable({ ...facts, host });
    const restoredFields = restored.flatMap(({ field }) => field ?? []);
    if (restored.length === 0 && findStartProblems(host).length === 0) return facts;
    const versions = await bestEffort(readVersionFacts({ cluster: session.cluster, clusterFacts: cluster, nodeName }));
    const hasVersionConflict = versions !== undefined && versionConflicts(versions).length > 0;
    const brokenFiles =
        restored.length === 0 ? [] : await bestEffort(listBrokenFiles(session, { ...facts, host }, restoredFields));
    return { ...facts, isClusterBusy: hasVersionConflict || host.k0sctlLock !== undefined, brokenFiles };
}

/** The files that would break a start of k0s once the fields are restored, except those that the update restores too. */
async function listBrokenFiles(
    { target }: Session,
    { host, inputs, actualValues }: Facts & { readonly host: HostFacts },
    restoredFields: readonly Field[],
): Promise<string[]> {
    const currentConfig = actualValues?.config;
    const node = { target: target.bindToMachine(machineIdentityOf(host)), hostFacts: host, inputs, currentConfig };
    const config = restoredFields.reduce(
        (current, { path }) => withField(current, path, readField(inputs.k0sConfig, path) ?? undefined),
        currentConfig ?? {},
    );
    const restored = restoredFields.length === 0 ? undefined : { content: JSON.stringify(config) };
    const missing = await findMissingFiles(node, restored, commandDeadline(), {});
    const findings = await Promise.all(
        [inspectDropIns, inspectEditedConfig].map((inspect) => inspect(node, commandDeadline())),
    );
    const paths = [...missing, ...findings.flatMap((found) => found?.failures ?? [])].map(({ path }) => path);
    return [...new Set(paths)].filter((path) => host.marker?.files?.[path] === undefined);
}
