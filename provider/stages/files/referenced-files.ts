import { text } from "node:stream/consumers";
import type { Host } from "../../adapters/host";
import { findNestedFileReferences, isCreatedByK0s, controllerReferencesIn } from "../../adapters/k0s/file-references";
import { withSharedFile } from "../../adapters/local/shared-file";
import type { Deadline } from "../../basics/deadline";
import type { FileReference } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";

/** Like `findFileReferences`, but returns only the sorted paths. */
export async function listReferencedPaths(
    host: Host,
    config: unknown,
    dataDir: string,
    deadline: Deadline,
): Promise<string[]> {
    const references = await findFileReferences(host, config, dataDir, deadline);
    return references.map(({ path }) => path).sort();
}

/**
 * Lists the files that a parsed k0s.yaml refers to, directly or through other files. Omits outputs, such as logs, and
 * files that k0s generates. A path of unknown purpose is included only if it is an existing file. `pendingFiles` are
 * treated as if they were already on the host.
 */
export async function findFileReferences(
    host: Host,
    config: unknown,
    dataDir: string,
    deadline: Deadline,
    pendingFiles: NodeInputs["files"] = {},
): Promise<FileReference[]> {
    const referencesByPath = new Map<string, FileReference>();
    const readContent = async (path: string): Promise<string> => {
        const { content, source } = pendingFiles[path] ?? {};
        if (source !== undefined) return withSharedFile(source, "reading `files`", (file) => text(file.content));
        return content ?? (await host.readFile(path, deadline))?.toString("utf8") ?? "";
    };
    const visited = new Set<string>();
    let queue = controllerReferencesIn(config).filter(({ use }) => use !== "output");
    while (queue.length > 0) {
        const unvisited = queue.filter(({ path }) => !visited.has(path) && !isCreatedByK0s(path, dataDir));
        unvisited.forEach(({ path }) => visited.add(path));
        const paths = unvisited.map(({ path }) => path);
        const pathFacts = paths.length === 0 ? [] : await host.assets.statFiles(paths, deadline);
        const files = pathFacts
            .filter(({ kind, path }) => kind === "file" || path in pendingFiles)
            .map(({ path }) => path);
        for (const reference of unvisited) {
            const { path, use } = reference;
            if (use === "input" || files.includes(path)) referencesByPath.getOrInsert(path, reference);
        }
        const nestedReferences = await Promise.all(
            files.map(async (path) => findNestedFileReferences(path, await readContent(path))),
        );
        queue = nestedReferences.flat();
    }
    return [...referencesByPath.values()];
}
