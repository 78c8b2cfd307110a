/** Deletes the recordings that show nothing that their neighbours do not. */
import { rmSync } from "node:fs";
import { decrypted } from "./decrypt";
import { allRecorded, fileOf, readRecording, type Recording, releases } from "./recording";

/** Their values select the code that reads the rest. */
const SIGNIFICANT_FIELDS = ["__provider", "schemaVersion"];

/** Of consecutive releases whose recording of a scene has one shape, keeps the first and the last. */
export function pruneRecordings(): void {
    const recent = releases().slice(-2);
    for (const [name, recorded] of Map.groupBy(allRecorded(), (one) => one.name)) {
        const shapes = recorded.map(({ release }) => shapeOf(readRecording(release, name)));
        for (const [index, { release }] of recorded.entries()) {
            const isBetweenEquals = [index - 1, index + 1].every((other) => shapes[other] === shapes[index]);
            if (isBetweenEquals && !recent.includes(release)) rmSync(fileOf(release, name));
        }
    }
}

function shapeOf(recording: Recording): string {
    return [...new Set(fieldsOf({ ...recording, state: decrypted(recording.state) }, ""))].sort().join("\n");
}

/** Each path with its type. That includes the JSON inside secrets, markers and annotations. */
function fieldsOf(value: unknown, path: string): string[] {
    if (typeof value === "string" && /^(\{"|\{\n|\[["{])/.test(value)) return fieldsOf(JSON.parse(value), `${path}()`);
    if (Array.isArray(value))
        return value.flatMap((item: { urn?: string } | null) => fieldsOf(item, `${path}[${item?.urn ?? ""}]`));
    if (typeof value !== "object" || value === null) return [`${path}: ${value === null ? "null" : typeof value}`];
    return Object.entries(value).flatMap(([name, field]) =>
        SIGNIFICANT_FIELDS.includes(name)
            ? `${path}.${name} = ${JSON.stringify(field)}`
            : fieldsOf(field, `${path}.${name}`),
    );
}
