import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Deadline } from "../../../provider/basics/deadline";
import { failIfCrashLooping } from "../../../provider/stages/service/crash-loop";
import { buildOperation } from "../../world/support/fake-operation";

describe("a service that does not stay up", () => {
    it("is reported with the end of its journal, without values that may be secret", async () => {
        const { operation } = buildOperation({
            inputs: { environment: { HTTP_PROXY: "http://user:word@proxy" } },
            target: {
                serviceState: async () => ({ active: "failed", sub: "failed", restarts: 0 }),
                journal: async () => "Error: cannot reach http://user:word@proxy",
            },
        });
        await assert.rejects(
            failIfCrashLooping(operation, { stage: "waiting", restarts: 3 }, Deadline.afterSeconds(60)),
            {
                message:
                    /^waiting on 10\.0\.0\.3: k0s does not stay up \(failed, 0 restarts\)\n {2}Error: cannot reach …\n/,
            },
        );
    });
});
