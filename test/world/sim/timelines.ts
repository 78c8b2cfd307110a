/** Reads timelines recorded on real k0s clusters, and records comparable timelines from a simulation. */
import { textFixture } from "../support/fixtures";
import { describeEtcdMember } from "./k0s/cluster";
import { isReady } from "./k0s/kubelet";
import { peerUrl } from "./model/etcd";
import { RESOURCES } from "./model/store";
import type { Simulation } from "./simulation";

/** The state of a cluster at a time in seconds, in the line format of `test/world/fixtures/timelines`. */
export interface RecordedSample {
    readonly time: number;
    readonly lines: readonly string[];
}

/** A state change of one host's etcd member (`etcd`), EtcdMember (`cr`, for custom resource) or Node (`node`). */
export interface Transition {
    readonly time: number;
    readonly subject: string;
    readonly state: string;
}

/** In a recording, each sample starts with a line such as `[14:27:33.3]`. */
export function readRecording(name: string): RecordedSample[] {
    const text = textFixture(`timelines/timeline-${name}.txt`);
    const samples = text.trim().split(/\n(?=\[)/);
    return samples.map((sample) => {
        const [timestamp = "", ...lines] = sample.split("\n");
        const [hours = 0, minutes = 0, seconds = 0] = timestamp.replace(/[[\]]/g, "").split(":").map(Number);
        return { time: hours * 3600 + minutes * 60 + seconds, lines: lines.map((line) => line.trim()) };
    });
}

/** Samples a simulation before the action, and then every tenth of a second while it advances by `seconds`. */
export function record(sim: Simulation, seconds: number, action?: () => void): RecordedSample[] {
    const samples = [takeSample(sim)];
    action?.();
    samples.push(takeSample(sim));
    for (let elapsed = 0; elapsed < seconds; elapsed += 0.1) {
        sim.advance(0.1);
        samples.push(takeSample(sim));
    }
    return samples;
}

function takeSample({ cluster: { etcd, store }, now }: Simulation): RecordedSample {
    const memberLines = etcd.members.map(({ id, name, peerAddress, learner }) => {
        const state = name === "" ? "unstarted" : "started";
        const clientUrl = name === "" ? "" : "https://127.0.0.1:2379";
        return `etcd: ${id.toString(16)}, ${state}, ${name}, ${peerUrl(peerAddress)}, ${clientUrl}, ${learner}`;
    });
    const objectLines = store.list(RESOURCES.etcdMembers).map((object) => `cr: ${describeEtcdMember(object)}`);
    const nodes = store.list(RESOURCES.nodes);
    const nodeLines = nodes.map(
        ({ metadata, status }) => `node: ${metadata.name} ${isReady(status) ? "Ready" : "NotReady"}`,
    );
    return { time: now, lines: [...memberLines, ...objectLines, ...nodeLines] };
}

/**
 * Extracts the state changes of one host. Member IDs are random, so they are numbered in order of appearance: #1, #2. A
 * member has no name at first, so the host's `address` identifies it.
 */
export function transitions(samples: readonly RecordedSample[], name: string, address: string): Transition[] {
    const ids: string[] = [];
    const withNumberedIds = (text: string): string =>
        text.replace(/\b[0-9a-f]{12,16}\b/g, (id) => {
            if (!ids.includes(id)) ids.push(id);
            return `#${ids.indexOf(id) + 1}`;
        });
    const changes: Transition[] = [];
    const lastStates = new Map<string, string>();
    for (const { time, lines } of samples) {
        const hostLines = lines.filter((line) => belongsToHost(line, name, address));
        for (const subject of ["etcd", "cr", "node"]) {
            const line = hostLines.find((candidate) => candidate.startsWith(`${subject}: `));
            const state = line === undefined ? "absent" : withNumberedIds(line.slice(`${subject}: `.length).trim());
            if (lastStates.has(subject) && lastStates.get(subject) !== state) changes.push({ time, subject, state });
            lastStates.set(subject, state);
        }
    }
    return changes;
}

function belongsToHost(line: string, name: string, address: string): boolean {
    return line.includes(peerUrl(address)) || line.startsWith(`cr: ${name} `) || line.startsWith(`node: ${name} `);
}
