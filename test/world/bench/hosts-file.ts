import assert from "node:assert/strict";
import { generateProgram } from "../../../cli/convert-program";
import { k0sctl, read } from "../../hosts-file/files";
import { type Figure, ratio } from "./table";

const SMALL = 1000;
const LARGE = 10_000;
const ROUNDS = 3;

const FORMATS: Readonly<Record<string, (workers: readonly string[]) => string>> = {
    "hosts.yaml": (workers) =>
        `connection: { keyPath: id }\ncontrollers: [c1]\nworkers:\n  - ${workers.join("\n  - ")}\n`,
    "k0sctl.yaml with aliases": (workers) =>
        k0sctl(
            "role: controller, ssh: &ssh { address: c1, keyPath: id }",
            ...workers.map((host) => `role: worker, uploadBinary: true, ssh: { <<: *ssh, address: ${host} }`),
        ),
};

/** Reading and converting a hosts file must take linear time. */
export function readHostsFiles(): Figure[] {
    return Object.entries(FORMATS).map(([format, textFor]) => {
        const measure = (hosts: number): number =>
            cpuTime(textFor(Array.from({ length: hosts - 1 }, (_, i) => `w${i}`)), hosts);
        const rounds = Array.from({ length: ROUNDS }, () => ({ large: measure(LARGE), small: measure(SMALL) }));
        return ratio(`CPU to read and convert ${format}, ${LARGE} hosts`, {
            own: Math.min(...rounds.map(({ large }) => large)),
            baseline: Math.min(...rounds.map(({ small }) => small)),
            baselineName: `${SMALL} hosts`,
            unit: "ms",
            goal: 12,
        });
    });
}

/** Milliseconds per file. Both sizes process the same number of hosts, so that both pay for garbage collection. */
function cpuTime(text: string, hosts: number): number {
    const repeats = LARGE / hosts;
    const start = process.cpuUsage();
    for (let i = 0; i < repeats; i++) {
        const file = read(text, { mode: "prefer-legacy" });
        assert.equal(file.nodes.length, hosts);
        generateProgram(file, "/");
    }
    const { user, system } = process.cpuUsage(start);
    return (user + system) / 1000 / repeats;
}
