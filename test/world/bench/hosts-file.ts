/** Checks that the CPU time to read and convert a hosts file grows linearly with the number of hosts. */
import assert from "node:assert/strict";
import { generateProgram } from "../../../cli/convert-program";
import { k0sctl as k0sctlYaml, read as readHostsFile } from "../../hosts-file/files";
import { cpuMillisecondsPerCall } from "./measure";
import { type Figure, minimum, ratio } from "./figures";

/** The numbers of hosts in the two files that are compared. */
const SMALL = 1000;
const LARGE = 10_000;
/** The fastest round counts. */
const ROUNDS = 3;
const GOAL = { maxRatio: 12, baselineName: `${SMALL} hosts`, unit: "ms" };

/** For each format, a function that returns a file with one controller and these workers. */
const FORMATS: Readonly<Record<string, (workers: readonly string[]) => string>> = {
    "hosts.yaml": (workers) =>
        `connection: { keyPath: id }\ncontrollers: [c1]\nworkers:\n  - ${workers.join("\n  - ")}\n`,
    "k0sctl.yaml with aliases": (workers) =>
        k0sctlYaml(
            "role: controller, ssh: &ssh { address: c1, keyPath: id }",
            ...workers.map((host) => `role: worker, uploadBinary: true, ssh: { <<: *ssh, address: ${host} }`),
        ),
};

export function benchHostsFiles(): Figure[] {
    return Object.entries(FORMATS).map(([format, buildFile]) => {
        const measure = (hostCount: number) => cpuMillisecondsPerFile(buildFile, hostCount);
        const rounds = Array.from({ length: ROUNDS }, () => ({ large: measure(LARGE), small: measure(SMALL) }));
        const name = `CPU to read and convert ${format}, ${LARGE} hosts`;
        return ratio(name, minimum(rounds, "large"), minimum(rounds, "small"), GOAL);
    });
}

/** The small file is read repeatedly, so that it causes garbage collections too. */
function cpuMillisecondsPerFile(buildFile: (workers: readonly string[]) => string, hostCount: number): number {
    const text = buildFile(Array.from({ length: hostCount - 1 }, (_, index) => `w${index}`));
    const readAndConvert = () => {
        const file = readHostsFile(text);
        assert.equal(file.nodes.length, hostCount);
        generateProgram(file, "/");
    };
    return cpuMillisecondsPerCall(readAndConvert, LARGE / hostCount);
}
