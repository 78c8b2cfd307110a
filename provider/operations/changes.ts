import { isDeepStrictEqual } from "node:util";
import { defined } from "../basics/defined";
import { differingFiles } from "../decide/host/file-drift";
import { lostFlags, missesEnvironment, missingFlags, withoutMissing } from "../decide/host/flag-drift";
import { markerOf } from "../decide/state/identity";
import type { KnownSettings, HostFacts } from "../model/host";
import { type NodeInputs, kindOf } from "../model/inputs";
import { settingsOf } from "../stages/service/plan-reinstall";
import { changedInputs } from "../state/diff";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import type { Changes } from "../pipelines/update-node";

/** Compares the inputs with the state and the host. */
export function changesOf(inputs: NodeInputs, host: HostFacts, olds: NodeOutputs | undefined): Changes {
    const previous = olds === undefined ? inputs : inputsOf(olds);
    const hasNewFiles = olds !== undefined && changedInputs({ ...olds }, { ...inputs }).includes("files");
    const hasNode = inputs.role !== "controller";
    return {
        previous,
        // An adopted node gets the program's files only once they change.
        files: hasNewFiles || differingFiles(markerOf(host), host.files, inputs.files).length > 0,
        settings: settingsToReplace(inputs, host, olds && settingsBefore(inputs, olds)),
        labels: hasNode && !isDeepStrictEqual(previous.labels, inputs.labels),
        taints: hasNode && !isDeepStrictEqual(previous.taints, inputs.taints),
    };
}

/** Defined if the program changed a k0s setting, a flag was removed from the service, or such a change was interrupted. */
function settingsToReplace(
    inputs: NodeInputs,
    host: HostFacts,
    before: KnownSettings | undefined,
): KnownSettings | undefined {
    const marker = markerOf(host);
    const args = host.units[kindOf(inputs.role)]?.args;
    const left = marker?.operation?.kind === "reinstall" ? marker.operation : undefined;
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
