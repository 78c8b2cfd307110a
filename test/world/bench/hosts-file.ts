/** Checks that the CPU time to read and convert a hosts file grows linearly with the number of hosts. */
import assert from "node:assert/strict";
import { generateProgram } from "../../../cli/convert-program";
import { k0sctl, read } from "../../hosts-file/files";
import { cpuMillisecondsPerCall } from "./measure";
import { type Figure, ratio } from "./figures";

/** The numbers of hosts in the two files that are compared. */
const SMALL = 1000;
const LARGE = 10_000;
/** The fastest round counts. */
const ROUNDS = 3;

/** For each format, a function that returns a file with one controller and these workers. */
const FORMATS: Readonly<Record<string, (workers: readonly string[]) => string>> = {
    "hosts.yaml": (workers) =>
        `connection: { keyPath: id }\ncontrollers: [c1]\nworkers:\n  - ${workers.join("\n  - ")}\n`,
    "k0sctl.yaml with aliases": (workers) =>
        k0sctl(
            "role: controller, ssh: &ssh { address: c1, keyPath: id }",
            ...workers.map((host) => `role: worker, uploadBinary: true, ssh: { <<: *ssh, address: ${host} }`),
        ),
};

export function benchHostsFiles(): Figure[] {
    return Object.entries(FORMATS).map(([format, textFor]) => {
        const measure = (hosts: number): number =>
            cpuTime(textFor(Array.from({ length: hosts - 1 }, (_, i) => `w${i}`)), hosts);
        const rounds = Array.from({ length: ROUNDS }, () => ({ large: measure(LARGE), small: measure(SMALL) }));
        return ratio(`CPU to read and convert ${format}, ${LARGE} hosts`, {
            measured: Math.min(...rounds.map(({ large }) => large)),
            baseline: Math.min(...rounds.map(({ small }) => small)),
            baselineName: `${SMALL} hosts`,
            unit: "ms",
            goal: 12,
        });
    });
}

/** Returns the milliseconds per file. The small file is read repeatedly, so that it causes garbage collections too. */
function cpuTime(text: string, hosts: number): number {
    const readAndConvert = (): void => {
        const file = read(text, { mode: "prefer-legacy" });
        assert.equal(file.nodes.length, hosts);
        generateProgram(file, "/");
    };
    return cpuMillisecondsPerCall(readAndConvert, LARGE / hosts);
}
