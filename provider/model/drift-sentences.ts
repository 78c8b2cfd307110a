/**
 * The only file that knows the sentences of drift. It renders an entry when it is shown or stored, and parses the
 * sentences of the stored output `drift`, which are all that the state has of an entry.
 */
import { formatList } from "../basics/text";
import { type Drift, type DriftKind, needsRebuild, valuesOf } from "./drift";
import { IMPACTS } from "./rollout/impact";

type Wordings = readonly [current: string, ...others: string[]];

const GHOST =
    "etcd member {subject} at {hosts} ({id}) is dead, and no resource of this stack manages it: " +
    "{healthy} of {voters} voters are healthy, so etcd tolerates {tolerated}.";

/**
 * An entry is written in the first wording that has a placeholder for each of its values, and all wordings are
 * recognised. To reword a message, add the new wording in front. Never edit or remove one: the state may be years old.
 */
export const WORDINGS: Readonly<Record<Exclude<DriftKind, "other">, Wordings>> = {
    "update-failed": ["an update of this node did not complete"],
    "update-deferred": ["an update of this node was deferred"],
    "settings-interrupted": ["an earlier change of its k0s settings was interrupted"],
    "settings-rolled-back": ["an earlier change of its k0s settings was rolled back"],
    "change-unverified": ["the node has not passed its health checks since its last change"],
    "upgrade-interrupted": ["an upgrade of k0s did not complete"],
    "maintenance-interrupted": ["the maintenance of this node did not complete"],
    "maintenance-pending": ["maintenance pending"],
    unchecked: ["the host or its cluster could not be checked"],
    "upgrade-pending": ["upgrade pending: k0s {from} to {subject}", "upgrade pending: {subject}"],

    field: withObstacle("{subject} in k0s.yaml differs from the program"),
    "cluster-field": withObstacle("{subject} in the ClusterConfig object differs from the program"),
    flag: withObstacle("flag {subject} of the k0s service differs from the program"),
    variable: withObstacle("variable {subject} of the k0s service differs from the program"),
    file: withObstacle("file {subject} differs from the program"),
    environment: ["the environment of the k0s service differs from the program"],
    "unapplied-input": ["`{subject}` was last applied to the host with another value"],
    "never-had": [
        "the node was adopted as it was, and keeps its own values instead of the program's: {subject}. {advice}",
    ],
    "version-unapplied": ["`k0s.version` is {subject}, which no node runs. {advice}"],
    "settings-to-load": ["k0s must restart to load {subject}"],
    "settings-unloaded": ["k0s may not have loaded {subject}; to restart it, change the node's `restartTriggers`"],
    taint: ["taint {subject} of Node {node} differs from the program"],
    annotation: ["annotation {subject} of Node {node} differs from the program"],
    "label-missing": ["label {subject} of Node {node} is missing"],
    "label-undeclared": ["label {subject} of Node {node} is not in the program"],
    label: ["label {subject} of Node {node} is {actual}, not {desired}"],
    "stale-api-server": ["its kubelet uses the API server {subject}, which {reason}"],

    "unit-missing": ["the service file {subject} is missing"],
    "unit-masked": ["the service file {subject} is masked or empty"],
    "unit-invalid": ["the service {subject} or one of its drop-ins is invalid"],
    "binary-missing": ["the k0s binary {subject} is missing"],
    "binary-mode": ["the k0s binary {subject} is not executable"],
    "binary-broken": ["the k0s binary {subject} does not run"],
    "other-version": ["the k0s binary {subject} is {actual}, but the node's version is {desired}"],
    "config-missing": ["the configuration {subject} is missing"],
    "config-invalid": ["the configuration {subject} is not valid"],
    "file-missing": ["{subject} is missing, and k0s needs it at its next start"],
    "reference-missing": ["{subject} is missing, and {setting} refers to it"],
    "token-missing": ["{subject} holds no join token, and k0s {version} needs one at each start"],
    disabled: ["{subject} is not enabled, so it would not start at boot"],
    "other-flags": ["{subject} would start with other flags than k0s runs with: {flags}"],
    "edited-field": ["{subject} in k0s.yaml differs from the running k0s"],
    "drop-in-invalid": ["k0s would reject the containerd drop-in {subject}"],
    renamed: ["the machine was renamed to {subject}, but its Node is {node}"],

    ghost: [`${GHOST} If its machine is gone for good, run \`{command}\``],
    "foreign-ghost": [`${GHOST} Repair or remove it in the stack {stack}`],
    "ghost-removal": ["the dead etcd member {subject} at {hosts} ({id}) is due for removal"],
    "upgrade-abandoned": [
        'an unfinished upgrade left the controllers on k0s {subject}; to finish it, set k0s.version to {newest} with upgrade: "in-place"',
    ],
    "api-unreachable": ["the API server of {subject} is not ready, or its port is closed to another controller"],
    "api-unready": ["on {subject}, /readyz is not ok: the API server fails {checks}"],
    certificate: ["the {subject}'s certificate is valid only until {date}"],
    "etcd-full": ["etcd has a NOSPACE alarm, and rejects all writes"],
    "etcd-nearly-full": ["etcd's database has reached 95% of its quota"],
    "unstored-join": [
        "the cluster has the {role} {subject} ({host}), whose join as {resource} was interrupted before Pulumi stored it",
    ],
    "unchecked-join": [
        "the cluster has not been checked for the controller on {subject}, whose join was interrupted before Pulumi stored it",
    ],
    undeleted: ["{subject} awaits its deletion, which `pulumi up` completes unless the program keeps the node"],
};

/** Starts the output `state` if an update would rebuild the node. Reword it like `WORDINGS`. */
const REBUILD_PREFIXES: Wordings = ["rebuild: "];

/** Starts the stored sentence of drift that `pulumi up` leaves alone. Reword it like `WORDINGS`. */
const REPORTED_PREFIXES: Wordings = ["not repaired by up: "];

const PLACEHOLDER = /\{(\w+)\}/g;

function withObstacle(wording: string): Wordings {
    return [wording, `${wording} ({obstacle})`];
}

export function describeDrift(drift: Drift): string {
    if (drift.stored !== undefined) return drift.stored;
    if (drift.kind === "other") return drift.text;
    const [wordings, values] = [WORDINGS[drift.kind], valuesOf(drift)];
    const fits = (wording: string): boolean => Object.keys(values).every((name) => wording.includes(`{${name}}`));
    return (wordings.find(fits) ?? wordings[0]).replace(PLACEHOLDER, (_, name: string) => values[name] ?? "");
}

/** The sentences in one line, as in the output `state`. */
export function summarizeDrift(drift: readonly Drift[]): string {
    return (needsRebuild(drift) ? REBUILD_PREFIXES[0] : "") + formatList(drift.map(describeDrift), "; ");
}

/** Marks the sentence of an entry of `ObservedOutputs.reported`, for display and in the state. */
export function reportedSentence(sentence: string): string {
    return REPORTED_PREFIXES[0] + sentence;
}

/** Never throws, because stored outputs are not validated. */
export function parseStoredDrift({ drift, state, repairImpact }: Readonly<Record<string, unknown>>): Drift[] {
    const isRebuild = typeof state === "string" && startsWithAny(state, REBUILD_PREFIXES);
    const impact = isRebuild ? "erase" : IMPACTS.find((name) => name === repairImpact && name !== "erase");
    return sentencesIn(drift)
        .filter((sentence) => !startsWithAny(sentence, REPORTED_PREFIXES))
        .map((sentence) => ({ ...parseSentence(sentence), ...(impact && { impact }) }));
}

/** The entries of the stored output `drift` that `reportedSentence` wrote, and that `parseStoredDrift` omits. */
export function parseReportedDrift({ drift }: { readonly drift?: unknown }): Drift[] {
    return sentencesIn(drift).flatMap((sentence) =>
        REPORTED_PREFIXES.filter((prefix) => sentence.startsWith(prefix)).map(({ length }) =>
            parseSentence(sentence.slice(length)),
        ),
    );
}

function sentencesIn(drift: unknown): string[] {
    return Array.isArray(drift) ? drift.map(String) : [];
}

function parseSentence(stored: string): Drift {
    for (const [kind, wordings] of Object.entries(WORDINGS))
        for (const wording of wordings) {
            const match = patternOf(wording).exec(stored);
            if (match !== null) return { kind, ...match.groups, stored } as Drift;
        }
    return { kind: "other", text: stored };
}

function patternOf(wording: string): RegExp {
    const escaped = wording.replace(/[$()*+.?[\\\]^|]/g, "\\$&");
    return new RegExp(`^${escaped.replace(PLACEHOLDER, "(?<$1>.*?)")}$`, "s");
}

function startsWithAny(text: string, prefixes: Wordings): boolean {
    return prefixes.some((prefix) => text.startsWith(prefix));
}
