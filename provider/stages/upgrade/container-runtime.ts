import type { Deadline } from "../../basics/deadline";
import { runsContainerd } from "../../decide/host/drop-ins";
import type { VersionChange } from "../../decide/upgrade/plan-upgrade";
import { haveSameMinor } from "../../model/versions/undrained-upgrade";
import type { HostContext } from "../operation";
import { stage, stageValue } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { previousBinaryPath, stagedBinaryPath } from "./binary";

/** True unless the binaries show that containerd keeps its minor version, and so can take over the running pods. */
export const needsDrainForContainerd = stage(
    "comparing the containerd versions",
    COMMAND_SECONDS,
    async ({ target, hostFacts, kind }: HostContext, { binary, from, to }: VersionChange, deadline: Deadline) => {
        if (!runsContainerd({ flags: hostFacts.units[kind]?.args ?? [] }))
            return stageValue(false, "k0s does not manage the container runtime");
        const containerdOf = async (version: string, ...paths: readonly string[]): Promise<string> => {
            for (const path of paths) {
                const { k0s, containerd } = await target.k0sComponents(path, deadline);
                if (k0s === version && typeof containerd === "string") return containerd;
            }
            return "an unknown version";
        };
        // The second paths apply if an interrupted run has already swapped the binaries.
        const [running, next] = await Promise.all([
            containerdOf(from, binary, previousBinaryPath(binary)),
            containerdOf(to, stagedBinaryPath(binary), binary),
        ]);
        return haveSameMinor(running, next)
            ? stageValue(false, `${running} to ${next} needs no drain`)
            : stageValue(true, { text: `${running} to ${next} needs a drain`, logLevel: "normal" });
    },
);
