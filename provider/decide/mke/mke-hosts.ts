/**
 * An MKE (Mirantis Kubernetes Engine) cluster lists its machines in `spec.hosts` of its MkeConfig custom resource. This
 * file computes the JSON Patch that keeps the list current when a node joins, leaves or changes its k0s flags.
 */
import { adviceToPaste, formatMessage } from "../../basics/message";
import { omitUndefined } from "../../basics/omit-undefined";
import { shortList } from "../../basics/text";
import type { NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { PatchOperation } from "../../model/mke";
import { areFlagsEquivalent } from "../../model/machine/flags";
import type { NodeInputs, Role } from "../../model/inputs";
import {
    addressesOf,
    haveCommonAddress,
    intersectAddresses,
    normalizeAddress,
    isSameAddress,
} from "../../model/addresses";
import type { UnitSettings } from "../host/unit-flags";
import { type KubeletInputs, mergeEntryFlags, withKubeletFlags, withoutRevertedLabels } from "./entry-flags";
import { isStringArray } from "../../model/raw-object";

/** How an add or a removal changes `spec.hosts` of the cluster's MkeConfig object. */
export type HostsChange =
    | { readonly kind: "nothing"; readonly reason: string; readonly needsAttention?: true }
    | { readonly kind: "patch"; readonly operations: readonly PatchOperation[] }
    | { readonly kind: "refuse"; readonly reason: string };

/** Computes a change to `spec.hosts`. `hosts` is the field's current value, or undefined if it is missing. */
export type HostsChangePlanner = (hosts: readonly unknown[] | undefined, inputs: HostInputs) => HostsChange;

/** `peerAddress`: the node's address within the cluster, which may differ from the one that SSH uses. */
type Addresses = Pick<NodeInputs, "host"> & Partial<KnownAddresses> & { readonly peerAddress?: string };

export type HostInputs = Addresses &
    KubeletInputs &
    Pick<NodeInputs, "host" | "role" | "connection" | "mke" | "nodeName" | "privateAddress" | "installFlags"> & {
        /** pulumi-mke has just installed the node, so mkectl cannot have listed it under an unknown address. */
        readonly isNew?: boolean;
        /** The arguments of its k0s service, unless pulumi-mke has just installed that. */
        readonly serviceArgs?: readonly string[] | undefined;
        /** The keys of the labels that pulumi-mke last set on its Node. */
        readonly managedLabelKeys?: readonly string[] | undefined;
    };

export interface KnownAddresses {
    /** Further addresses of this node. mkectl lists the address that it used for SSH, which is often a public one. */
    readonly aliases: readonly string[];
    readonly otherNodeAddresses: readonly string[];
}

/** `host` is undefined if the machine is unreachable or no longer this node's. */
export function knownAddressesOf(
    { nodeName, peerAddress }: { readonly nodeName: string; readonly peerAddress: string },
    nodes: readonly NodeObject[],
    host: HostFacts | undefined,
): KnownAddresses {
    const ownNode = nodes.find(
        ({ name, addresses }) => name === nodeName && haveCommonAddress(addresses, [peerAddress]),
    );
    const otherNodeAddresses = nodes.filter((node) => node !== ownNode).flatMap(({ addresses }) => addresses);
    const hostAddresses = host === undefined ? [] : [...addressesOf(host), ...(host.publicAddresses ?? [])];
    // A public address may have moved to another machine since cloud-init recorded it.
    const candidates = [...(ownNode?.addresses ?? []), ...hostAddresses].map(normalizeAddress);
    const taken = intersectAddresses(candidates, otherNodeAddresses);
    const aliases = candidates.filter((address) => !taken.includes(address));
    return { aliases, otherNodeAddresses };
}

/** The fields of a `spec.hosts` entry that are read here. Other fields are left untouched. */
interface HostEntry {
    readonly role?: unknown;
    readonly privateAddress?: unknown;
    readonly installFlags?: unknown;
    readonly ssh?: {
        readonly address?: unknown;
        readonly keyPath?: unknown;
        readonly bastion?: { readonly address?: unknown; readonly keyPath?: unknown };
    };
}

/** The result for the role "controller", which runs no kubelet, unlike "controller+worker". */
const SKIP_WITHOUT_KUBELET: HostsChange = {
    kind: "nothing",
    reason: "MKE has no role for a controller without a kubelet, so MkeConfig does not list it",
};

const EDIT_COMMAND = "kubectl -n mke edit mkeconfig";

const NOT_LISTED: HostsChange = { kind: "nothing", reason: "not listed" };

/**
 * Appends the host unless an entry has its address and role. Of such an entry, only the labels and taints can change.
 * Refuses if the address is listed with another role. An existing node is not appended while an entry of its role matches
 * no Node, because that entry may be its own.
 */
export function planHostAddition(hosts: readonly unknown[] | undefined, inputs: HostInputs): HostsChange {
    if (inputs.role === "controller") return SKIP_WITHOUT_KUBELET;
    // A new node may have taken over its predecessor's public address, whose entry is removed with the predecessor.
    const identity = inputs.isNew === true ? { ...inputs, aliases: [] } : inputs;
    const ownEntries = findOwnEntries(hosts, identity);
    const { serviceArgs, managedLabelKeys = [] } = inputs;
    if (ownEntries.length > 0)
        return editFlags(ownEntries, (flags) =>
            withoutRevertedLabels(
                withKubeletFlags(flags, inputs, serviceArgs),
                inputs,
                serviceArgs ?? [],
                managedLabelKeys,
            ),
        );
    const [otherRoleEntry] = findEntriesByAddress(hosts, [inputs.host, inputs.peerAddress ?? inputs.host]);
    if (otherRoleEntry !== undefined) {
        const role = JSON.stringify(otherRoleEntry.entry.role);
        return { kind: "refuse", reason: `MkeConfig lists ${inputs.host} with role ${role}, not "${inputs.role}"` };
    }
    const unmatched = inputs.isNew === true ? [] : listUnmatchedEntries(hosts, inputs);
    if (unmatched.length > 0) {
        const reason = formatMessage({
            what: `${inputs.host} was not added to MkeConfig, which may list it under another address`,
            evidence: shortList(unmatched),
            advice: adviceToPaste(
                `Set \`privateAddress: ${inputs.peerAddress ?? inputs.host}\` in its entry, or add an entry if it has none:`,
                EDIT_COMMAND,
            ),
        });
        return { kind: "nothing", reason, needsAttention: true };
    }
    const keyPath = keyPathFor(hosts ?? [], inputs);
    if (keyPath === undefined) {
        return { kind: "refuse", reason: "no host entry in MkeConfig specifies an SSH key path" };
    }
    const value = newEntry(hosts ?? [], inputs, keyPath);
    const operations: PatchOperation[] =
        hosts === undefined
            ? [{ op: "add", path: "/spec/hosts", value: [value] }]
            : [{ op: "add", path: "/spec/hosts/-", value }];
    return { kind: "patch", operations };
}

/** Removes the entries with this address and role, last first, so that the remaining indexes stay valid. */
export function planHostRemoval(
    hosts: readonly unknown[] | undefined,
    { role, ...addresses }: Addresses & Pick<NodeInputs, "role">,
): HostsChange {
    if (role === "controller") return SKIP_WITHOUT_KUBELET;
    const matchingEntries = findOwnEntries(hosts, { ...addresses, role });
    if (matchingEntries.length === 0) {
        const unmatched = listUnmatchedEntries(hosts, { ...addresses, role });
        if (unmatched.length === 0) return NOT_LISTED;
        const reason = formatMessage({
            what: `no entry of MkeConfig matches ${addresses.host}, so none was removed`,
            evidence: shortList(unmatched),
            advice: adviceToPaste(
                "If one of these is that machine, delete it, or `mkectl apply` joins it again:",
                EDIT_COMMAND,
            ),
        });
        return { kind: "nothing", reason, needsAttention: true };
    }
    const operations = matchingEntries
        .reverse()
        .map(({ index }): PatchOperation => ({ op: "remove", path: `/spec/hosts/${index}` }));
    return { kind: "patch", operations };
}

/** Returns a planner that applies an edit to the entries with the node's address and role. Only their flags can change. */
export function planFlagsChange(before: readonly UnitSettings[], after: UnitSettings): HostsChangePlanner {
    return (hosts, inputs) => {
        if (inputs.role === "controller") return SKIP_WITHOUT_KUBELET;
        const ownEntries = findOwnEntries(hosts, inputs);
        if (ownEntries.length === 0) return NOT_LISTED;
        return editFlags(ownEntries, (flags) => mergeEntryFlags(flags, before, after));
    };
}

/** A malformed value is left alone. */
function editFlags(
    entries: readonly { entry: HostEntry; index: number }[],
    edit: (flags: readonly string[]) => readonly string[],
): HostsChange {
    const operations = entries.flatMap(({ entry, index }): PatchOperation[] => {
        const currentFlags = entry.installFlags ?? [];
        if (!isStringArray(currentFlags)) return [];
        const flags = edit(currentFlags);
        if (areFlagsEquivalent(currentFlags, flags)) return [];
        const path = `/spec/hosts/${index}/installFlags`;
        return [flags.length === 0 ? { op: "remove", path } : { op: "add", path, value: flags }];
    });
    return operations.length === 0 ? { kind: "nothing", reason: "listed already" } : { kind: "patch", operations };
}

function findOwnEntries(
    hosts: readonly unknown[] | undefined,
    { role, host, peerAddress = host, aliases = [] }: Addresses & Pick<NodeInputs, "role">,
): { entry: HostEntry; index: number }[] {
    return findEntriesByAddress(hosts, [host, peerAddress, ...aliases]).filter(({ entry }) => entry.role === role);
}

/** The SSH addresses of the entries with this role that match no other Node. */
function listUnmatchedEntries(
    hosts: readonly unknown[] | undefined,
    { role, otherNodeAddresses }: Addresses & Pick<NodeInputs, "role">,
): string[] {
    if (otherNodeAddresses === undefined) return [];
    const matched = new Set(findEntriesByAddress(hosts, otherNodeAddresses).map(({ index }) => index));
    return indexedEntries(hosts ?? [])
        .filter(({ entry, index }) => entry.role === role && !matched.has(index))
        .map(({ entry }) => entry.ssh?.address)
        .filter((address) => typeof address === "string");
}

function findEntriesByAddress(
    hosts: readonly unknown[] | undefined,
    addresses: readonly string[],
): { entry: HostEntry; index: number }[] {
    const normalized = new Set(addresses.map(normalizeAddress));
    return indexedEntries(hosts ?? []).filter(({ entry }) =>
        [entry.ssh?.address, entry.privateAddress].some(
            (address) => typeof address === "string" && normalized.has(normalizeAddress(address)),
        ),
    );
}

function indexedEntries(hosts: readonly unknown[]): { entry: HostEntry; index: number }[] {
    return hosts.map((entry, index) => ({ entry: typeof entry === "object" && entry !== null ? entry : {}, index }));
}

/**
 * Chooses the SSH key path for a new entry. The `mke.keyPath` input takes precedence. Otherwise the path is copied from
 * an existing entry, preferably with the same role, because a cluster usually has a single key. Returns "" if the
 * entries use no key path, and undefined if there is no SSH entry to copy from.
 */
function keyPathFor(hosts: readonly unknown[], { mke, role }: HostInputs): string | undefined {
    if (mke.keyPath !== undefined) return mke.keyPath;
    const entries = indexedEntries(hosts).map(({ entry }) => entry);
    const existingKeyPath = [...entries.filter((entry) => entry.role === role), ...entries]
        .map(({ ssh }) => ssh?.keyPath)
        .find((path) => typeof path === "string");
    return existingKeyPath ?? (entries.some(({ ssh }) => ssh !== undefined) ? "" : undefined);
}

/** Builds an entry with MKE's field names and order (observed.md 13). It contains key paths, never private keys. */
function newEntry(hosts: readonly unknown[], inputs: HostInputs, keyPath: string): object {
    const { host, role, connection, nodeName, privateAddress } = inputs;
    const installFlags = withKubeletFlags(inputs.installFlags, inputs, inputs.serviceArgs);
    const { user, port, proxy } = connection;
    const keyPathField = (path: string): object => (path === "" ? {} : { keyPath: path });
    const bastion = proxy && {
        ...{ address: proxy.host, user: proxy.user, port: proxy.port },
        ...keyPathField(bastionKeyPath(hosts, proxy.host) ?? keyPath),
    };
    return {
        role: role satisfies Role,
        ssh: { address: host, ...omitUndefined({ user, port }), ...keyPathField(keyPath), ...(bastion && { bastion }) },
        // A dual-stack node has two comma-separated addresses, with the primary address first.
        ...(privateAddress !== undefined && { privateAddress: privateAddress.split(",", 1)[0] }),
        ...(nodeName !== undefined && { hostname: nodeName }),
        ...(installFlags.length > 0 && { installFlags }),
    };
}

function bastionKeyPath(hosts: readonly unknown[], host: string): string | undefined {
    const bastions = indexedEntries(hosts).flatMap(({ entry }) => entry.ssh?.bastion ?? []);
    return bastions
        .filter(({ address }) => typeof address === "string" && isSameAddress(address, host))
        .map(({ keyPath }) => keyPath)
        .find((path) => typeof path === "string");
}
