import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseHostProbe } from "../../../provider/adapters/host/probe";
import { messageOf } from "../../../provider/basics/errors";
import { Random } from "../../world/sim/model/random";
import { FUZZ_SEED } from "../../world/support/fuzz-seed";
import { probeOutput, base64 } from "../../world/support/probe-output";
import { marker } from "../../decide/build";

const ROUNDS = 1000;
const EVIL = [
    "\u001b[2J",
    "\u001b]0;owned\u0007",
    "\u001b",
    "\r",
    "\b",
    "\u0000",
    "\u007f",
    "\u009b1A",
    "\u202e",
    "\n",
];
const CONTROL = /[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]/u;

/** All that a host can say. */
const WHOLE = probeOutput({
    "unit-worker": "yes active running 2",
    "unit-worker-command-b64": base64('/usr/local/bin/k0s "worker" "--labels=a=b" "--profile=x"'),
    "status-silent": undefined,
    "status-role": "worker",
    "status-workloads": "true",
    "status-single-node": "false",
    "status-version": "v1.36.3+k0s.2",
    "status-data-dir": "/var/lib/k0s",
    "status-kubelet-root-dir": "/var/lib/kubelet",
    "status-invocation-id": "abc",
    "binary-path": "/usr/local/bin/k0s",
    "binary-version": "v1.36.3+k0s.2",
    "api-server": "https://10.0.0.1:6443",
    "data-entries-b64": base64("pki\nsomebody's"),
    "kubelet-entries-b64": base64("pods\nsomebody's"),
    "marker-b64": base64(JSON.stringify({ ...marker("w1", "worker"), files: { "/etc/x": "sum" } }, undefined, 2)),
    file: "sum 600 root 0 root 0 /etc/x",
    "k0sctl-lock": "5 laptop-123",
}).split("\n");

describe(`hostile host output (FUZZ_SEED=${FUZZ_SEED})`, () => {
    it("never puts control characters into facts or errors", () => {
        const random = new Random(FUZZ_SEED);
        const below = (limit: number): number => Math.floor(random.next() * limit);
        const withEvil = (text: string): string => {
            const at = below(text.length + 1);
            return text.slice(0, at) + (EVIL[below(EVIL.length)] ?? "") + text.slice(at);
        };
        const ends = { facts: 0, error: 0 };
        for (let round = 0; round < ROUNDS; round += 1) {
            const changed = below(WHOLE.length);
            const lines = WHOLE.map((line, index) => {
                if (index !== changed) return line;
                const [key = "", value = ""] = line.split("\t");
                if (!key.endsWith("-b64")) return below(9) === 0 ? withEvil(line) : `${key}\t${withEvil(value)}`;
                return `${key}\t${base64(withEvil(Buffer.from(value, "base64").toString()))}`;
            });
            const texts = textsOf(lines.join("\n"));
            ends[texts.end] += 1;
            for (const text of texts.found) assert.doesNotMatch(text, CONTROL, `${lines[changed]}: ${text}`);
        }
        assert.ok(ends.facts > ROUNDS / 10 && ends.error > ROUNDS / 10, JSON.stringify(ends));
    });
});

function textsOf(output: string): { readonly end: "facts" | "error"; readonly found: string[] } {
    try {
        return { end: "facts", found: textsIn(parseHostProbe(output, "10.0.0.1", "/var/lib/k0s", "/var/lib/kubelet")) };
    } catch (error) {
        return { end: "error", found: [messageOf(error)] };
    }
}

function textsIn(value: unknown): string[] {
    if (typeof value === "string") return [value];
    if (typeof value !== "object" || value === null) return [];
    return Object.entries(value).flatMap(([key, entry]) => [key, ...textsIn(entry)]);
}
