/** Refuses an EncryptionConfiguration that would make stored objects unreadable (safety.md 39). */
import { countKeyUses } from "../../adapters/etcd/stored-values";
import { readHostFileText } from "../../adapters/local/check-file";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { readStartupConfig } from "../../cluster/startup-config";
import { encryptionFileOf } from "../../decide/declared/config";
import {
    adviseOnDroppedKeys,
    listDroppedKeys,
    listKnownPatterns,
    warnOfUnknownFirstKeys,
    writesWithNewKey,
} from "../../decide/settings/key-change";
import type { Member } from "../../model/cluster";
import type { EncryptionKeys } from "../../model/settings/encryption";
import type { ServerKeys } from "../../model/settings/key-change";
import type { HostOperation } from "../operation";
import { hostRefusal } from "../refusal";
import { findNodeMember } from "../service/reconfigure-service";
import { nothingToDo, onlyIf, type Outcome, stage } from "../stage";
import { etcdPrefixOf, fingerprintKeys, type KeyFile, readKeyFile, readServerKeys, reloadsKeys } from "./server-keys";

const STAGE = "checking encryption keys";

export interface PlannedKeys {
    /** The new k0s.yaml of an update. Without it, the path comes from `k0sConfig` in a join, and else stays. */
    readonly config?: unknown;
    readonly isJoin: boolean;
    readonly writesFiles: boolean;
    readonly startsK0s: boolean;
}

/** Does nothing unless the file or its path changes. A new controller is compared with the helper controller. */
export const checkEncryptionKeys = onlyIf(
    ({ kind, inputs, cluster }: HostOperation, planned: PlannedKeys) =>
        kind === "controller" &&
        [planned.config, inputs.k0sConfig, cluster.config].some((config) => encryptionFileOf(config) !== ""),
    stage(
        STAGE,
        ({ timeouts }) => timeouts.api,
        async (operation: HostOperation, planned: PlannedKeys, deadline: Deadline): Promise<Outcome> => {
            const { target, cluster } = operation;
            const host = findNodeMember(operation) === undefined ? cluster.helperController : target;
            const { config } = await readStartupConfig(host, deadline);
            const current = await readKeyFile(host, config, deadline);
            const next = await readNextKeyFile(operation, planned, current, deadline);
            // Another check reports a missing file.
            if (next.text === undefined || (next.path === current.path && next.text === current.text))
                return nothingToDo("the keys are unchanged");
            await checkChange(operation, { current, next, etcdPrefix: etcdPrefixOf(config) }, deadline);
            if (!planned.startsK0s && !reloadsKeys(config))
                operation.log.warn(
                    `the API server loads ${next.path} only when it starts: change \`restartTriggers\` to restart k0s`,
                );
            return undefined;
        },
    ),
);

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

async function checkChange(
    operation: HostOperation,
    { current, next, etcdPrefix }: { readonly current: KeyFile; readonly next: KeyFile; readonly etcdPrefix: string },
    deadline: Deadline,
): Promise<void> {
    const { cluster, clusterFacts, progress, nodeName, log } = operation;
    const [before, after] = [fingerprintKeys(current.text), fingerprintKeys(next.text)];
    const member = findNodeMember(operation);
    const own = member && (await readServerKeys(operation, nodeName, deadline));
    const otherMembers = clusterFacts.members.filter((other) => other !== member);
    const others = await Promise.all(otherMembers.map((other) => readMemberKeys(operation, other, before, deadline)));
    const servers = own === undefined ? others : [own, ...others];
    const etcd = { host: cluster.helperController, dataDir: cluster.helperControllerFacts.dataDir, etcdPrefix };
    const uses = await countKeyUses(etcd, listKnownPatterns(after, servers), deadline);
    const dropped = listDroppedKeys(after, servers, uses);
    if (dropped.length > 0)
        throw hostRefusal(operation, {
            stage: STAGE,
            what: `${next.path || "a k0s.yaml without encryption"} would make stored objects unreadable`,
            output: dropped.join("\n"),
            advice: adviseOnDroppedKeys(dropped),
            topic: "k0s-settings",
        });
    for (const warning of warnOfUnknownFirstKeys(after, others)) log.warn(warning);
    if (own === undefined) return;
    const isUsedElsewhere = writesWithNewKey(before, after, others);
    progress.keyChange = { path: next.path, before: [...before], after: [...after], etcdPrefix, isUsedElsewhere };
    // The marker is written before the file, which then no longer shows what the server has loaded.
    if (own.startedAt !== undefined && own.loaded !== undefined)
        progress.marker.loadedKeys = { startedAt: own.startedAt, candidates: own.loaded.map((keys) => [...keys]) };
}

async function readMemberKeys(
    { peers }: HostOperation,
    member: Member,
    assumed: EncryptionKeys,
    deadline: Deadline,
): Promise<ServerKeys> {
    const name = member.name || member.peerHosts.join(", ");
    const host = await peers.openMember(member);
    const keys = host && (await bestEffort(readServerKeys(host, name, deadline)));
    return keys ?? { name, onDisk: assumed, loaded: undefined };
}
