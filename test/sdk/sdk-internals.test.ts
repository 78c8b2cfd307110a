import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { internalsOf, lineageOf } from "../../sdk/sdk-internals";

describe("an SDK with other internals", () => {
    it("is refused if an output does not say whether it is known", () => {
        const output = pulumi.output(1);
        Reflect.deleteProperty(output, "isKnown");
        assert.throws(() => internalsOf(output), /does not support this version .* lacks isKnown/);
    });

    it("is refused if a parent does not say whether it is protected", () => {
        assert.throws(() => lineageOf({ __pulumiType: "a:b:C" } as unknown as pulumi.Resource), /lacks __protect/);
    });
});
