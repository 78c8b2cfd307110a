import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { StoredInputs } from "../../provider/model/inputs";
import { markRetainedInputsSecret } from "../../provider/state/deferred-update";
import { SECRET_SIGNATURE } from "../../provider/state/failed-update";
import type { NodeOutputs } from "../../provider/state/outputs";

describe("the outputs of a worker that is upgraded later in the run", () => {
    it("keep a dropped variable encrypted, although they have no drift", () => {
        const outs = { drift: [], environment: { PASSWORD: "old" } } as unknown as NodeOutputs;
        const { environment } = markRetainedInputsSecret(outs, { environment: {} } as StoredInputs, true);
        assert.deepEqual(environment, { PASSWORD: { ...SECRET_SIGNATURE, value: "old" } });
    });
});
