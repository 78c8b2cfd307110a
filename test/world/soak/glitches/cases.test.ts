import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { LOSS_KINDS, stops } from "../../../../provider/decide/workloads/protection";
import { REMOVE_CHECK_NAMES } from "../../../../provider/pipelines/removal-checks";
import { requirePatches } from "../../engine/simulated-process";
import type { SimRequest } from "../../sim/model/requests";
import { formatGlitch, listFailedReads, parseGlitch } from "./cases";
import { SITUATIONS } from "./guards";
import { PLANTED_BUGS } from "./planted";

describe("the glitch sweep", () => {
    for (const { title, patches } of PLANTED_BUGS)
        it(`can plant its bug in the compiled provider: ${title}`, () => requirePatches(patches));

    it("has a row for each kind of loss that can stop an erasure", () => {
        const covered = Object.values(SITUATIONS).map(({ loss }) => loss);
        const stopping = LOSS_KINDS.filter((kind) => stops({ protection: "strict", kind: "replacement" }, { kind }));
        // These two are awaited only after the Node's deletion, when the host has been erased.
        assert.deepEqual(
            stopping.filter((kind) => !covered.includes(kind)),
            ["spread", "not-evicted"],
        );
    });

    it("has a row for each check that can refuse a removal", () => {
        const covered = Object.values(SITUATIONS).map(({ check }) => check);
        // The first only warns, and the second only waits.
        assert.deepEqual(
            REMOVE_CHECK_NAMES.filter((name) => !covered.includes(name)),
            ["MKE's scheduled backups", "the new nodes' labels"],
        );
    });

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
