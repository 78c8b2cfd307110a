import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { TimeoutError } from "../../provider/basics/errors";
import { textLog } from "../../provider/basics/log";
import { warnOfPinnedAddress } from "../../provider/stages/checks/pinned-address";
import { warnOfScheduledBackups } from "../../provider/stages/mke/leaving-controller";
import type { Operation } from "../../provider/stages/operation";

const fail = (): Promise<never> => Promise.reject(new TimeoutError({ stage: "reading", what: "no response" }));

describe("a check before a controller's removal whose read fails", () => {
    for (const [subject, check] of Object.entries({
        "hard-coded addresses": warnOfPinnedAddress,
        "MKE's backups": (operation: Operation) => warnOfScheduledBackups(operation, true),
    })) {
        it(`warns that it could not look for ${subject}`, async () => {
            const lines: string[] = [];
            const kube = { dynamicConfig: fail, system: { daemonSets: fail }, mke: { config: fail } };
            const log = textLog((line) => lines.push(line));
            await check({
                cluster: { kube, config: {} },
                inputs: { host: "10.0.0.1" },
                peerAddress: "10.0.0.1",
                log,
            } as unknown as Operation);
            assert.match(lines.join("\n"), /^warning: could not check .*no response$/);
        });
    }
});
