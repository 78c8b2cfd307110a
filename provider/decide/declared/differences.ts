/**
 * Lists the declared values that differ on the host. A value that the program or an unfinished update is changing is not
 * compared. Labels, taints, and the flags, files and environment that pulumi-mke itself wrote have their checks in repair.ts.
 */
import { isDeepStrictEqual } from "node:util";
import { deepPrintable } from "../../basics/text";
import type { HostFacts, NodeSettings } from "../../model/host";
import type { ValueFinding } from "../../model/drift";
import type { NodeInputs } from "../../model/inputs";
import { allFlagValues, changedFlagNames, flagNames } from "../../model/machine/flags";
import { environmentHash } from "../../model/options/environment";
import { desiredSha256 } from "../../model/options/files";
import { type Field, formatPath, listFields, readField } from "../../model/settings/config-fields";
import { listDriftedFields } from "../../model/settings/declared-values";
import { findSettingRow } from "../../model/settings/table";
import { settingsOf } from "../host/applied-inputs";
import { missingFlags } from "../host/flag-drift";
import { ownershipMarkerOf } from "../identity/identity";
import { k0sUnitOf } from "../identity/scenario";
import type { Facts } from "../tasks/facts";
import {
    type DifferingField,
    ENCRYPTION_RISK,
    FIXED_SETTING_RISK,
    encryptionFileOf,
    findDifferingFields,
} from "./config";
import { findDifferingFlags } from "./flags";

export type NodeFacts = Facts & { readonly host: HostFacts };

export interface Difference {
    readonly kind: "field" | "flag" | "variable" | "file" | "key-file";
    /** A setting's name as in settings/table.ts, or the path of a file. */
    readonly name: string;
    readonly drift: ValueFinding;
    /** Why no update restores the value. */
    readonly obstacle: string | undefined;
    readonly field?: DifferingField;
}

export const WORKERS_OBSTACLE = "restoring it restarts other nodes, so run `pulumi up --refresh`";
const MKE_OBSTACLE = "on MKE, `mkectl apply` writes it too";

/** `previous` holds the inputs of the last successful run. */
export function listSettingDifferences(facts: NodeFacts, previous: NodeInputs): Difference[] {
    const { host, actualValues = {}, cluster } = facts;
    const args = k0sUnitOf(host)?.args ?? [];
    const fields = findDifferingFields(settledFields(facts, previous), actualValues, args, cluster.etcdSpace?.size);
    const settings = [
        ...fields.map((field): Difference => {
            const name = formatPath(field.path);
            const kind = field.source === "k0s.yaml" ? "field" : "cluster-field";
            const obstacle = field.risk ? riskObstacle(field.risk) : findWorkersObstacle(facts, name);
            return { kind: "field", name, drift: { kind, subject: name }, obstacle, field };
        }),
        ...listFlagDifferences(facts, previous),
        ...listVariableDifferences(facts, previous),
    ];
    return cluster.mke ? settings.map((setting) => ({ ...setting, obstacle: MKE_OBSTACLE })) : settings;
}

export function listFileDifferences(facts: NodeFacts, previous: NodeInputs): Difference[] {
    const { host, inputs, actualValues: { config, differingFiles = [] } = {} } = facts;
    const keyPath = encryptionFileOf(config);
    const keySum = host.files?.[keyPath]?.sum;
    if (differingFiles.length === 0 && keySum === undefined) return [];
    const [oldSums, sums] = [checksumsOf(previous), checksumsOf(inputs)];
    const describe = (kind: Difference["kind"], name: string, obstacle: string): Difference => ({
        kind,
        name,
        drift: { kind: "file", subject: name },
        obstacle,
    });
    const foreignPaths = isDeepStrictEqual(oldSums, sums) ? differingFiles : [];
    const declaredSum = sums[keyPath];
    // pulumi-mke wrote the API server's encryption keys, and an administrator has edited them since.
    const areKeysEdited =
        declaredSum !== undefined &&
        declaredSum === oldSums[keyPath] &&
        ownershipMarkerOf(host)?.files?.[keyPath]?.startsWith(declaredSum) === true &&
        (keySum ?? declaredSum) !== declaredSum;
    return [
        ...foreignPaths.map((path) => describe("file", path, "pulumi-mke did not create it")),
        ...(areKeysEdited ? [describe("key-file", keyPath, riskObstacle(ENCRYPTION_RISK))] : []),
    ];
}

/** Only stored drift makes a run announce that the workers restart. A refresh announces nothing, and stores that drift. */
function findWorkersObstacle({ run, state }: NodeFacts, name: string): string | undefined {
    const isUnannounced = run.announced !== undefined && !listDriftedFields(state.drift ?? []).includes(name);
    return isUnannounced && findSettingRow(name)?.effect === "workers" ? WORKERS_OBSTACLE : undefined;
}

function riskObstacle(risk: string): string {
    return `restoring it would ${risk}`;
}

/** The settings that the host may have now, or has had since the last successful run. */
function settingsHistory({ host, inputs }: NodeFacts, previous: NodeInputs): NodeSettings[] {
    const marker = ownershipMarkerOf(host);
    const recorded = marker?.owner === inputs.owner ? [marker.applied ?? [], marker.operation?.settings ?? []] : [];
    // The probe has replaced the control characters in the marker.
    return [deepPrintable(settingsOf(previous)), ...recorded.flat()];
}

export function settledFields(facts: NodeFacts, previous: NodeInputs): Field[] {
    const { k0sConfig } = facts.inputs;
    const [current, history] = [deepPrintable(k0sConfig), settingsHistory(facts, previous)];
    return listFields(k0sConfig).filter(({ path }) =>
        history.every((settings) => isDeepStrictEqual(readField(settings.k0sConfig, path), readField(current, path))),
    );
}

function listFlagDifferences(facts: NodeFacts, previous: NodeInputs): Difference[] {
    const { host, inputs, state, actualValues } = facts;
    const { installFlags } = inputs;
    const args = k0sUnitOf(host)?.args ?? [];
    if (installFlags.length === 0 || args.length === 0) return [];
    const marker = ownershipMarkerOf(host);
    // The marker shows how `k0s install` has spelled the flags of a join.
    const installed = state.origin === "adopted" ? [] : (marker?.flags ?? []);
    const skipped = [
        ...settingsHistory(facts, previous).flatMap((old) => changedFlagNames(old.installFlags, installFlags)),
        ...missingFlags(marker, args, installFlags),
        ...flagNames(installed).filter((name) =>
            isDeepStrictEqual(allFlagValues(installed, name), allFlagValues(args, name)),
        ),
    ];
    const serviceObstacle = actualValues?.service?.isEditable
        ? undefined
        : "its command is not as `k0s install` wrote it";
    return findDifferingFlags(args, installFlags)
        .filter((name) => !skipped.includes(name))
        .map((name) => ({
            kind: "flag",
            name,
            drift: { kind: "flag", subject: name },
            obstacle: fixedObstacle(name) ?? serviceObstacle,
        }));
}

function listVariableDifferences(facts: NodeFacts, previous: NodeInputs): Difference[] {
    const hash = environmentHash(facts.inputs.environment);
    if (settingsHistory(facts, previous).some(({ environment }) => environment !== hash)) return [];
    return (facts.actualValues?.service?.differingVariables ?? []).map((variable) => ({
        kind: "variable",
        name: `environment.${variable}`,
        drift: { kind: "variable", subject: variable },
        obstacle: fixedObstacle(`environment.${variable}`),
    }));
}

function fixedObstacle(name: string): string | undefined {
    return findSettingRow(name)?.effect === "fixed" ? riskObstacle(FIXED_SETTING_RISK) : undefined;
}

function checksumsOf({ files }: NodeInputs): Record<string, string | undefined> {
    return Object.fromEntries(Object.entries(files).map(([path, file]) => [path, desiredSha256(file)]));
}
