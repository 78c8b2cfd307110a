import { type RawObject, isObject, UNKNOWN } from "../model/raw-object";
import { checkReservedPath } from "../model/machine/reserved-paths";
import { validateFilePath } from "./kubernetes-validators";
import { map, object, pattern, quote, type ReportProblem, text } from "./shape";

const userOrGroup = pattern(
    /^([A-Za-z_][A-Za-z0-9_.-]*\$?|\d+)$/,
    "the name of a user or group of the host, or a number",
);

const file = object(
    {
        source: { shape: text() },
        sha256: { shape: pattern(/^[0-9a-f]{64}$/, "64 hexadecimal digits, lower case") },
        content: { shape: text(() => undefined) },
        mode: { shape: pattern(/^0[0-7]{3}$/, 'an octal number in quotes such as "0644"'), fallback: "0600" },
        owner: { shape: userOrGroup, fallback: "root" },
        group: { shape: userOrGroup, fallback: "root" },
    },
    {
        src: "is not supported here; use source",
        data: "is not supported here; use content",
        perm: "is not supported here; use mode",
        user: "is not supported here; use owner",
        dst: "is not supported here; use the destination path as the key in files",
        dstDir: "is not supported here; include the directory in the key in files",
    },
);

/**
 * Validates the entries of `files`. `checkFileEntries` validates their paths, which requires other inputs such as
 * `dataDir`.
 */
export const hostFiles = map(file, () => undefined);

export function checkFileEntries(inputs: RawObject, report: ReportProblem): void {
    const { files } = inputs;
    if (!isObject(files)) return;
    for (const path of Object.keys(files)) {
        const property = `files[${quote(path)}]`;
        const problem = validateFilePath(path) ?? checkReservedPath(path, inputs);
        if (problem !== undefined) report(property, problem);
        if ([...path.matchAll(/\//g)].some(({ index }) => Object.hasOwn(files, path.slice(0, index))))
            report(property, "is below another path in files, which is not a directory");
        checkContentSource(files[path], property, report);
    }
}

function checkContentSource(entry: unknown, property: string, report: ReportProblem): void {
    if (entry === UNKNOWN || !isObject(entry)) return;
    const { source, content, sha256 } = entry;
    if (source === undefined && content === undefined) report(property, "needs source or content");
    if (source !== undefined && content !== undefined) report(property, "cannot have both source and content");
    if (source === undefined && sha256 !== undefined) report(`${property}.sha256`, "requires source");
}
