/** A child process that simulates removals on virtual time. */
import { Scene } from "../engine/scene";
import { withSimulation } from "../engine/setup";
import { useVirtualTime } from "../engine/virtual-time";
import { serve } from "./bench-process";
import { measureRemoval, REMOVAL_START, type RemovalName, type Traffic } from "./removal-cases";

export const methods = {
    remove: (name: RemovalName, workloadCount: number): Promise<Traffic> =>
        withSimulation({ seed: 1 }, async (sim, stack) =>
            measureRemoval(await Scene.adopt(sim, stack, REMOVAL_START), name, workloadCount),
        ),
};

// Each simulated provider process adds its listeners.
for (const stream of [process.stdout, process.stderr]) stream.setMaxListeners(0);
useVirtualTime();
serve(methods);
