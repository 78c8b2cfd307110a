/** Changes the manifests of one controller, so that k0s sees all of the changes or none. */
import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { isDeepStrictEqual } from "node:util";
import { isShellSafePath } from "../../adapters/host/command-line";
import type { Deadline } from "../../basics/deadline";
import { sha256Hex } from "../../basics/hash";
import type { Checksums } from "../../decide/manifests/stack-facts";
import { TEMPORARY_PREFIX } from "../../model/machine/directory-entries";
import { COPY_RECORD_NAME, stackOf } from "../../model/machine/manifest-files";
import { keepCopies } from "../files/replaceable-files";
import type { ManifestContents } from "./manifest-contents";
import type { HostManifests } from "./read-manifests";

export interface ManifestChange {
    readonly manifests: HostManifests;
    /** The stacks to change, and all of their files afterwards. */
    readonly stacks: readonly string[];
    readonly files: Checksums;
    /** The names in the host's `files` input. Only for the operation's own host. */
    readonly declared?: readonly string[];
    /** Also preserves the replaced files that pulumi-mke has written for the `files` input. */
    readonly preservesAll?: boolean;
}

export function listWrites({ manifests, files }: ManifestChange): string[] {
    return Object.keys(files).filter((name) => manifests.files[name]?.sha256 !== files[name]);
}

/** Returns the number of files that it has written or removed. */
export async function installManifests(
    change: ManifestChange,
    contents: ManifestContents,
    deadline: Deadline,
): Promise<number> {
    const { manifests, stacks, files, declared } = change;
    const { host, directory } = manifests;
    const writes = listWrites(change);
    const removals = Object.keys(manifests.files).filter((name) => stacks.includes(stackOf(name)) && !(name in files));
    // A file that this host drops, but that stays in the cluster, becomes a copy too.
    const isCopy = ([name]: [string, string]): boolean => {
        const file = manifests.files[name];
        if (declared?.includes(name) === true) return false;
        if (file === undefined || writes.includes(name) || file.source === "copied") return true;
        return declared !== undefined && file.entry === "dropped";
    };
    const record = Object.fromEntries([
        ...Object.entries(manifests.record).filter(([name]) => !stacks.includes(stackOf(name))),
        ...Object.entries(files).filter(isCopy),
    ]);
    if (writes.length + removals.length === 0 && isDeepStrictEqual(record, manifests.record)) return 0;
    const pathOf = (name: string): string => `${directory}/${name}`;
    // The probe lists the files that pulumi-mke wrote for the `files` input.
    const isLost = (name: string): boolean =>
        name in manifests.files && (change.preservesAll === true || host.hostFacts.files?.[pathOf(name)] === undefined);
    await keepCopies(host, [...writes, ...removals].filter(isLost).map(pathOf), deadline);
    // k0s would apply any directory in `manifests`, so the files wait beside it.
    const staging = `${host.inputs.dataDir}/${TEMPORARY_PREFIX}manifests-${randomBytes(6).toString("hex")}`;
    const upload = async (name: string, content: Buffer, sha256 = sha256Hex(content)): Promise<void> => {
        const file = { path: `${staging}/${name}`, mode: 0o600, user: "0", group: "0", isNew: true };
        if (!isShellSafePath(file.path)) return host.target.writeFile(file.path, content, file.mode, deadline);
        await host.target.putFile(file, Readable.from([content]), { size: content.length, sha256 }, deadline);
    };
    for (const name of writes) await upload(name, await contents.read(files[name] ?? ""), files[name]);
    await upload(COPY_RECORD_NAME, Buffer.from(JSON.stringify(record)));
    await host.target.assets.moveTree(staging, directory, removals.map(pathOf), deadline);
    return writes.length + removals.length;
}
