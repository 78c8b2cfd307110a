/** Refuses an EncryptionConfiguration that is invalid, or that would make stored objects unreadable (safety.md 39). */
import { formatMessage } from "../../basics/message";
import { countKeyUses } from "../../adapters/etcd/stored-values";
import { tryParseK0sYaml } from "../../adapters/k0s/yaml";
import { readHostFileText } from "../../adapters/local/check-file";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { readStartupConfig } from "../../cluster/startup-config";
import { encryptionFileOf } from "../../decide/declared/config";
import { departingControllers } from "../../decide/removal/departing-nodes";
import {
    adviseOnDroppedKeys,
    describeDroppedKey,
    hasLoaded,
    listDroppedKeys,
    listKnownKeys,
    warnOfUnknownFirstKeys,
    writesWithNewKey,
} from "../../decide/settings/key-change";
import { findKeyFileProblems, type KeyFileFlags, listUnknownProviders } from "../../decide/settings/key-file";
import { haveCommonAddress } from "../../model/addresses";
import { type Member, memberIdToHex } from "../../model/cluster";
import type { EncryptionKeys } from "../../model/settings/encryption";
import type { ServerKeys } from "../../model/settings/key-change";
import type { HostOperation } from "../operation";
import { hostRefusal } from "../refusal";
import { findNodeMember } from "../service/reconfigure-service";
import { nothingToDo, onlyIf, type Outcome, stage } from "../stage";
import {
    etcdPrefixOf,
    fingerprintKeys,
    type KeyFile,
    keyFileFlagsOf,
    readKeyFile,
    readServerKeys,
    reloadsKeys,
    usesEncryption,
} from "./server-keys";

const STAGE = "checking encryption keys";
const UNCHANGED = "the keys are unchanged";

export interface PlannedKeys {
    /** The new k0s.yaml of an update. Without it, the path comes from `k0sConfig` in a join, and else stays. */
    readonly config?: unknown;
    readonly isJoin: boolean;
    readonly writesFiles: boolean;
    readonly startsK0s: boolean;
}

/** Refuses only if the file or its path changes, or if a restart loads a file that has changed earlier. */
export const checkEncryptionKeys = onlyIf(
    (operation: HostOperation, planned: PlannedKeys) => usesEncryption(operation, planned.config),
    stage(STAGE, ({ timeouts }) => timeouts.api, checkKeys),
);

/** The key file before and after the operation. */
interface FileChange {
    /** The k0s.yaml that the API server starts with now. */
    readonly config: unknown;
    readonly current: KeyFile;
    /** Empty if the new k0s.yaml configures no encryption. */
    readonly path: string;
    readonly text: string;
    /** The path or the text changes. */
    readonly isEdited: boolean;
    readonly flags: KeyFileFlags;
}

async function checkKeys(operation: HostOperation, planned: PlannedKeys, deadline: Deadline): Promise<Outcome> {
    const isMember = findNodeMember(operation) !== undefined;
    // A new controller is compared with the helper controller.
    const host = isMember ? operation.target : operation.cluster.helperController;
    const { config } = await readStartupConfig(host, deadline);
    const current = await readKeyFile(host, config, deadline);
    const { path, text } = await readNextKeyFile(operation, planned, current, deadline);
    // Another check reports a missing file.
    if (text === undefined) return nothingToDo(UNCHANGED);
    const isEdited = path !== current.path || text !== current.text;
    if (!isEdited && !planned.startsK0s) return nothingToDo(UNCHANGED);
    const flags = keyFileFlagsOf(planned.config ?? config, operation.inputs.k0sConfig);
    const file = { config, current, path, text, isEdited, flags };
    return isMember ? checkMember(operation, file, planned, deadline) : checkNewController(operation, file, deadline);
}

async function checkNewController(operation: HostOperation, file: FileChange, deadline: Deadline): Promise<undefined> {
    // An unedited file is valid, because the helper's API server has started with it, unless that server reloads it.
    if (file.isEdited || reloadsKeys(file.config)) refuseInvalidFile(operation, file);
    const change = await inspectChange(operation, file, deadline);
    if (file.isEdited) await refuseDroppedKeys(operation, change, change.others, deadline);
    for (const warning of warnOfUnknownFirstKeys(change.after, change.others)) operation.log.warn(warning);
    return undefined;
}

async function checkMember(
    operation: HostOperation,
    file: FileChange,
    { startsK0s }: PlannedKeys,
    deadline: Deadline,
): Promise<Outcome> {
    const { nodeName, log } = operation;
    const keys = fingerprintKeys(file.text);
    const own = await readServerKeys(operation, { name: nodeName, assumed: keys }, deadline);
    const isLoaded = hasLoaded(own, keys);
    if (!file.isEdited && isLoaded) return nothingToDo(UNCHANGED);
    refuseInvalidFile(operation, file);
    const change = await inspectChange(operation, file, deadline);
    await refuseDroppedKeys(operation, change, [own, ...change.others], deadline);
    for (const warning of warnOfUnknownFirstKeys(keys, change.others)) log.warn(warning);
    if (file.isEdited || own.loaded !== undefined) noteKeyChange(operation, change, own);
    if (!isLoaded && !startsK0s && !reloadsKeys(file.config))
        log.warn(`the API server loads ${file.path} only when it starts: change \`restartTriggers\` to restart k0s`);
    return undefined;
}

async function readNextKeyFile(
    { inputs, target, cluster, valueChanges }: HostOperation,
    { config, isJoin, writesFiles }: PlannedKeys,
    current: KeyFile,
    deadline: Deadline,
): Promise<KeyFile> {
    const ownPath = isJoin ? encryptionFileOf(inputs.k0sConfig) : "";
    const path = config === undefined ? ownPath || current.path : encryptionFileOf(config);
    const input = writesFiles && valueChanges?.keptFiles.includes(path) !== true ? inputs.files[path] : undefined;
    if (input !== undefined) return { path, text: await readHostFileText(input) };
    if (path === "") return { path, text: "" };
    if (path === current.path && ownPath === "") return current;
    // A join copies the file from the helper controller, unless the host has one.
    const own = await target.readFile(path, deadline);
    return {
        path,
        text: (own ?? (isJoin ? await cluster.helperController.readFile(path, deadline) : own))?.toString(),
    };
}

function refuseInvalidFile(operation: HostOperation, { path, text, flags }: FileChange): void {
    if (path === "") return;
    const file = tryParseK0sYaml(text);
    const problems = findKeyFileProblems(file, flags);
    if (problems.length > 0)
        throw hostRefusal(operation, {
            stage: STAGE,
            what: `the API server could not start with ${path}`,
            evidence: problems,
            advice: [
                "Correct the file in `files`, or on each controller if it was written or edited there.",
                "`head -c 32 /dev/urandom | base64` prints a valid secret.",
            ].join(" "),
            concern: "k0s-settings",
        });
    const unknown = listUnknownProviders(file);
    if (unknown.length > 0)
        operation.log.warn(
            formatMessage({
                what: `${path} has an unknown provider in ${shortList(unknown)}`,
                advice: "Check its spelling: if the API server does not know it either, it cannot start.",
            }),
        );
}

interface InspectedChange {
    readonly path: string;
    /** The keys in the file that the change replaces. */
    readonly before: EncryptionKeys;
    readonly after: EncryptionKeys;
    readonly others: readonly OtherServer[];
    readonly etcdPrefix: string;
}

interface OtherServer extends ServerKeys {
    readonly isUninspected?: true;
}

async function inspectChange(
    operation: HostOperation,
    { config, current, path, text }: FileChange,
    deadline: Deadline,
): Promise<InspectedChange> {
    const before = fingerprintKeys(current.text ?? text);
    const others = await readOtherServers(operation, before, deadline);
    return { path, before, after: fingerprintKeys(text), others, etcdPrefix: etcdPrefixOf(config) };
}

/** `servers` are all controllers that have joined. */
async function refuseDroppedKeys(
    operation: HostOperation,
    { path, after, others, etcdPrefix }: InspectedChange,
    servers: readonly ServerKeys[],
    deadline: Deadline,
): Promise<void> {
    const { helperController: host, helperControllerFacts: helper } = operation.cluster;
    const etcd = { host, dataDir: helper.dataDir, etcdPrefix };
    const dropped = listDroppedKeys(after, servers, await countKeyUses(etcd, listKnownKeys(after, servers), deadline));
    if (dropped.length === 0) return;
    const uninspected = others.filter(({ isUninspected }) => isUninspected).map(({ name }) => name);
    throw hostRefusal(operation, {
        stage: STAGE,
        what: `${path === "" ? "a k0s.yaml without encryption" : path} would make stored objects unreadable`,
        evidence: dropped.map(describeDroppedKey),
        advice: adviseOnDroppedKeys(dropped, uninspected),
        concern: "k0s-settings",
    });
}

function noteKeyChange(
    { progress }: HostOperation,
    { path, before: onDisk, after, others, etcdPrefix }: InspectedChange,
    own: ServerKeys & { readonly startedAt?: number },
): void {
    const { loaded, startedAt } = own;
    const before = loaded?.[0] ?? onDisk;
    progress.keyChange = {
        path,
        before: [...before],
        isReplaced: loaded !== undefined && !hasLoaded(own, onDisk),
        after: [...after],
        etcdPrefix,
        isUsedElsewhere: writesWithNewKey(before, after, others),
    };
    // The marker is written before the file, which then no longer shows what the server has loaded.
    if (startedAt !== undefined && loaded !== undefined)
        progress.marker.loadedKeys = { startedAt, candidates: loaded.map((keys) => [...keys]) };
}

/** A controller that cannot be inspected may write with any of the `assumed` keys, unless it is dead and due to leave. */
async function readOtherServers(
    operation: HostOperation,
    assumed: EncryptionKeys,
    deadline: Deadline,
): Promise<OtherServer[]> {
    const { clusterFacts, inputs, peers, departures, acceptedDegradedNodes } = operation;
    const departing = departingControllers(clusterFacts, inputs.owner, departures());
    const read = async (member: Member): Promise<OtherServer[]> => {
        const name = member.name || member.peerHosts.join(",");
        const host = await peers.openMember(member);
        const keys = host && (await bestEffort(readServerKeys(host, { name, assumed }, deadline)));
        if (keys !== undefined) return [keys];
        const isLeaving =
            member.health !== "healthy" && departing.some(({ memberId }) => memberId === memberIdToHex(member.id));
        if (isLeaving || haveCommonAddress(acceptedDegradedNodes, [name, ...member.peerHosts])) return [];
        return [{ name, onDisk: assumed, loaded: undefined, isUninspected: true }];
    };
    const own = findNodeMember(operation);
    return (await Promise.all(clusterFacts.members.filter((member) => member !== own).map(read))).flat();
}
