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
                    /^waiting on 10\.0\.0\.3: k0s does not stay up \(failed, 0 restarts\)\n {2}k0s: Error: cannot reach …\n/,
            },
        );
    });

    it("quotes the errors of the process that k0s gave up on, not the lines of the next attempt", async () => {
        const logged = (component: string, text: string) => `level=info msg="${text}" component=${component}`;
        const journal = [
            logged("kube-apiserver", "E0104 10:00:00.000000 7 cacher.go:482] unable to transform key"),
            ...[1, 2, 3, 4, 5].map((line) => logged("kubelet", `E0104 10:00:01.000000 8 a.go:${line}] no API`)),
            "Error: failed to start controller node components: APIServer health-check timed out",
            ...Array<string>(40).fill(logged("cfssl", "[INFO] generating key: rsa-2048")),
        ].join("\n");
        const { operation } = buildOperation({
            target: {
                serviceState: async () => ({ active: "activating", sub: "start", restarts: 3 }),
                journal: async (_role, lines) => journal.split("\n").slice(-lines).join("\n"),
            },
        });
        await assert.rejects(
            failIfCrashLooping(operation, { stage: "waiting", restarts: 3 }, Deadline.afterSeconds(60)),
            {
                message:
                    /restarts\)\n {2}kube-apiserver: unable to transform key\n {2}k0s: Error: .*timed out\nThe reason/,
            },
        );
    });
});
