import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { requirePatches } from "../../engine/simulated-process";
import type { SimRequest } from "../../sim/model/requests";
import { formatGlitch, listFailedReads, parseGlitch } from "./cases";
import { PLANTED_BUGS } from "./planted";

describe("the glitch sweep", () => {
    for (const { title, patches } of PLANTED_BUGS)
        it(`can plant its bug in the compiled provider: ${title}`, () => requirePatches(patches));

    it("replays a glitch from the notation that it prints", () => {
        for (const text of ["500@12", "reboot:70:w1@0"]) assert.equal(formatGlitch(parseGlitch(text)), text);
        assert.throws(() => parseGlitch("reboot@3"), /reboot:SECONDS:HOST/);
    });

    it("fails each read and no write, and thins out a poll on request", () => {
        const poll: SimRequest = { type: "api", host: "c1", what: "GET /api/v1/pods" };
        const requests: SimRequest[] = [
            { type: "ssh", host: "w1", what: "probe" },
            { type: "ssh", host: "w1", what: "reset" },
            ...Array.from({ length: 4 }, () => poll),
        ];
        const glitchesFor = (limit: number): string => listFailedReads(requests, limit).map(formatGlitch).join(" ");
        assert.equal(glitchesFor(Infinity), "dropped@0 500@2 500@3 500@4 500@5");
        assert.equal(glitchesFor(2), "dropped@0 500@2 500@4");
    });
});
