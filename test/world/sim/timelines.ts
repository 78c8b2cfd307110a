/** Reads timelines recorded on real k0s clusters, and records comparable timelines from a simulation. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../support/root";
import { describeEtcdMember } from "./k0s/cluster";
import { isReady } from "./k0s/kubelet";
import { peerUrl } from "./model/etcd";
import { RESOURCES } from "./model/store";
import type { Simulation } from "./simulation";

/** The state of a cluster at a time in seconds, in the line format of `test/world/fixtures/timelines`. */
export interface RecordedSample {
    readonly at: number;
    readonly lines: readonly string[];
}

/** A state change of one host's etcd member (`etcd`), EtcdMember (`cr`) or Node (`node`). */
export interface Transition {
    readonly at: number;
    readonly subject: string;
    readonly state: string;
}

export function readRecording(name: string): RecordedSample[] {
    const text = readFileSync(join(root, "test", "world", "fixtures", "timelines", `timeline-${name}.txt`), "utf8");
    const samples = text.trim().split(/\n(?=\[)/);
    return samples.map((sample) => {
        const [time = "", ...lines] = sample.split("\n");
        const [hours = 0, minutes = 0, seconds = 0] = time.replace(/[[\]]/g, "").split(":").map(Number);
        return { at: hours * 3600 + minutes * 60 + seconds, lines: lines.map((line) => line.trim()) };
    });
}

/** Samples the current state of a simulation. */
function takeSample(sim: Simulation): RecordedSample {
    const { etcd, store } = sim.cluster;
    return {
        at: sim.now,
        lines: [
            ...etcd.members.map(({ id, name, peerAddress, learner }) => {
                const state = name === "" ? "unstarted, " : `started, ${name}`;
                const client = name === "" ? "" : "https://127.0.0.1:2379";
                return `etcd: ${id.toString(16)}, ${state}, ${peerUrl(peerAddress)}, ${client}, ${learner}`;
            }),
            ...store.list(RESOURCES.etcdMembers).map((object) => `cr: ${describeEtcdMember(object)}`),
            ...store.list(RESOURCES.nodes).map((node) => {
                return `node: ${node.metadata.name} ${isReady(node.status) ? "Ready" : "NotReady"}`;
            }),
        ],
    };
}

/** Advances the simulation by `seconds`, and samples it every tenth of a simulated second. */
export function record(sim: Simulation, seconds: number): RecordedSample[] {
    const samples = [takeSample(sim)];
    for (let elapsed = 0; elapsed < seconds; elapsed += 0.1) {
        sim.advance(0.1);
        samples.push(takeSample(sim));
    }
    return samples;
}

/**
 * Extracts the state changes of one host. Member IDs are random, so they are numbered in order of appearance: #1, #2. A
 * member has no name at first, so the host's `address` identifies it.
 */
export function transitions(samples: readonly RecordedSample[], name: string, address: string): Transition[] {
    const ids: string[] = [];
    const numbered = (text: string): string =>
        text.replace(/\b[0-9a-f]{12,16}\b/g, (id) => {
            if (!ids.includes(id)) ids.push(id);
            return `#${ids.indexOf(id) + 1}`;
        });
    const found: Transition[] = [];
    const last = new Map<string, string>();
    for (const { at, lines } of samples) {
        for (const subject of ["etcd", "cr", "node"]) {
            const line = lines.find(
                (candidate) => candidate.startsWith(`${subject}: `) && belongsToHost(candidate, name, address),
            );
            const state = line === undefined ? "absent" : numbered(line.slice(subject.length + 2).trim());
            if (last.has(subject) && last.get(subject) !== state) found.push({ at, subject, state });
            last.set(subject, state);
        }
    }
    return found;
}

function belongsToHost(line: string, name: string, address: string): boolean {
    return line.includes(peerUrl(address)) || line.startsWith(`cr: ${name} `) || line.startsWith(`node: ${name} `);
}
