import { isDeepStrictEqual } from "node:util";
import { defined } from "../basics/defined";
import { differingFiles } from "../decide/host/file-drift";
import { lostFlags, missesEnvironment, missingFlags, withoutMissing } from "../decide/host/flag-drift";
import { unitAfter } from "../decide/host/unit-flags";
import { markerOf } from "../decide/state/identity";
import type { KnownSettings, HostFacts, OperationRecord } from "../model/host";
import { type NodeInputs, kindOf } from "../model/inputs";
import { settingsOf } from "../stages/service/plan-reinstall";
import { changedInputs, requestsRestart } from "../state/diff";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import type { Changes } from "../pipelines/update-node";

/** Compares the inputs with the state and the host. */
export function changesOf(inputs: NodeInputs, host: HostFacts, olds: NodeOutputs | undefined): Changes {
    const previous = olds === undefined ? inputs : inputsOf(olds);
    const hasNewFiles = olds !== undefined && changedInputs({ ...olds }, { ...inputs }).includes("files");
    const hasNode = inputs.role !== "controller";
    const left = markerOf(host)?.operation;
    return {
        previous,
        // An adopted node gets the program's files only once they change.
        files: hasNewFiles || differingFiles(markerOf(host), host.files, inputs.files).length > 0,
        settings: settingsToReplace(inputs, host, olds && settingsBefore(inputs, olds)),
        restart: requestsRestart(previous, inputs) || isPlainRestart(left),
        labels: hasNode && !isDeepStrictEqual(previous.labels, inputs.labels),
        taints: hasNode && !isDeepStrictEqual(previous.taints, inputs.taints),
    };
}

function isPlainRestart(record: OperationRecord | undefined): boolean {
    return record?.kind === "reinstall" && record.settings?.length === 0;
}

/** Whether the changes restart k0s, as far as the probe shows. Only the files on the host can prove that they do not. */
export function expectsRestart(inputs: NodeInputs, host: HostFacts, { settings, restart }: Changes): boolean {
    if (restart || settings === undefined) return restart;
    const args = host.units[kindOf(inputs.role)]?.args.slice(1) ?? [];
    const wanted = settingsOf(inputs);
    return (
        markerOf(host)?.operation?.restart === true ||
        unitAfter(args, [settings], wanted).needsRestart ||
        (wanted.environment !== settings.environment && wanted.environment !== host.environment) ||
        !isDeepStrictEqual(wanted.k0sConfig, settings.k0sConfig)
    );
}

/** Defined if the program changed a k0s setting, a flag was removed from the service, or such a change was interrupted. */
function settingsToReplace(
    inputs: NodeInputs,
    host: HostFacts,
    before: KnownSettings | undefined,
): KnownSettings | undefined {
    const marker = markerOf(host);
    const args = host.units[kindOf(inputs.role)]?.args;
    const left =
        marker?.operation?.kind === "reinstall" && !isPlainRestart(marker.operation) ? marker.operation : undefined;
    // One that was to be given back when that was killed is missing still, and nothing else tells.
    const missing = (left === undefined ? lostFlags : missingFlags)(marker, args, inputs.installFlags);
    const isBare = missesEnvironment(marker, host.environment, inputs.environment);
    if (before === undefined && left === undefined && missing.length === 0 && !isBare) return undefined;
    const given = [inputs, ...(left?.settings ?? [])].map(({ installFlags }) => installFlags);
    const { environment, ...others } = withoutMissing(before ?? knownSettings(inputs), given, missing);
    return { ...others, ...(!isBare && defined({ environment })) };
}

/** What k0s was given, where the program says something else now. */
export function settingsBefore(inputs: NodeInputs, olds: NodeOutputs): KnownSettings | undefined {
    const changed = changedInputs({ ...olds }, { ...inputs });
    return changed.some((property) => GIVEN_TO_K0S.includes(property)) ? knownSettings(inputsOf(olds)) : undefined;
}

function knownSettings(inputs: NodeInputs): KnownSettings {
    return { ...settingsOf(inputs), variables: inputs.environment };
}

const GIVEN_TO_K0S = ["installFlags", "taints", "k0sConfig", "environment"];
