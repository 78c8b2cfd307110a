import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { FAILURE_LIMIT } from "../../decide/settings/write-watch";
import type { HostOperation } from "../operation";
import { isRejection, tryWrite } from "./test-write";
import { STAGE, TEST_INTERVAL } from "./writes";

/** Only settings of its own can make a joining controller reject writes that the helper controller accepts. */
export async function requireJoinerWrites(joiner: HostOperation): Promise<void> {
    const { inputs, cluster, target } = joiner;
    const settings = [inputs.k0sConfig ?? {}, inputs.installFlags, inputs.environment];
    if (settings.every((values) => Object.keys(values).length === 0)) return;
    const limit = Deadline.after(FAILURE_LIMIT);
    for (;;) {
        const attempt = await tryWrite(joiner);
        if (attempt.type !== "failed" || !attempt.kind.endsWith("rejects")) return;
        // An admission policy of the cluster may reject the test through any controller.
        if (await cluster.kube.testWrite().then(() => false, isRejection)) return;
        if (limit.expired)
            throw new CommandError({
                stage: STAGE,
                host: target.address,
                what: `its settings make it reject writes: ${attempt.reason}`,
                advice: "Correct its `k0sConfig`, `installFlags` or `environment`, and run `pulumi up`.",
                concern: "k0s-settings",
            });
        await sleep(TEST_INTERVAL);
    }
}
