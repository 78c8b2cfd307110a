import { text } from "node:stream/consumers";
import type { Host } from "../../adapters/host";
import { type FileReference, filesNamedIn, isCreatedByK0s, referencesIn } from "../../adapters/k0s/references";
import { readShared } from "../../adapters/local/shared-file";
import type { Deadline } from "../../basics/deadline";
import type { NodeInputs } from "../../model/inputs";

/** Paths of `fileReferences`, sorted. */
export async function referredFiles(
    host: Host,
    config: unknown,
    dataDir: string,
    deadline: Deadline,
): Promise<string[]> {
    const references = await fileReferences(host, config, dataDir, deadline);
    return references.map(({ path }) => path).sort();
}

/**
 * Lists the files that a parsed k0s.yaml refers to, directly or through other files. Omits outputs, such as logs, and
 * files that k0s generates. A path of unknown purpose is included only if it is an existing file. `pending`: files that
 * count as already written.
 */
export async function fileReferences(
    host: Host,
    config: unknown,
    dataDir: string,
    deadline: Deadline,
    pending: NodeInputs["files"] = {},
): Promise<FileReference[]> {
    const referred = new Map<string, FileReference>();
    const contentOf = async (path: string): Promise<string> => {
        const { content, source } = pending[path] ?? {};
        if (source !== undefined) return readShared(source, "reading `files`", (file) => text(file.content));
        return content ?? (await host.readFile(path, deadline))?.toString("utf8") ?? "";
    };
    const visited = new Set<string>();
    let next = referencesIn(config).filter(({ use }) => use !== "output");
    while (next.length > 0) {
        const fresh = next.filter(({ path }) => !visited.has(path) && !isCreatedByK0s(path, dataDir));
        fresh.forEach(({ path }) => visited.add(path));
        const paths = fresh.map(({ path }) => path);
        const found = paths.length === 0 ? [] : await host.material.describe(paths, deadline);
        const files = found.filter(({ kind, path }) => kind === "file" || path in pending).map(({ path }) => path);
        for (const reference of fresh) {
            const { path, use } = reference;
            if (!referred.has(path) && (use === "input" || files.includes(path))) referred.set(path, reference);
        }
        const inner = await Promise.all(files.map(async (path) => filesNamedIn(path, await contentOf(path))));
        next = inner.flat();
    }
    return [...referred.values()];
}
