import { splitLines } from "../../../provider/basics/message";
import { readRunbook } from "../../../cli/runbook";
import { messageOf, RefusedError } from "../../../provider/basics/errors";
import type { DocumentCell } from "./document";
import { describeEvent, differences, picture, writesSince } from "./evidence";
import type { MatrixWorld } from "./world";

const runbook = readRunbook();

/** What of a "report, fail" is not as it must be: nothing changed anywhere, and an error that says all it should. */
export async function judgeRefusal(
    world: MatrixWorld,
    { scenario, verdict }: DocumentCell,
    operation: () => Promise<unknown>,
): Promise<{ readonly problems: readonly string[]; readonly happened: string }> {
    const before = picture(world);
    const start = world.sim.events.length;
    const error = await failureOf(operation);
    const writes = writesSince(world, start).map((event) => `it did ${describeEvent(event)}`);
    const changes = differences(before, picture(world)).map((line) => `changed: ${line.slice(0, 200)}`);
    return { problems: [...writes, ...changes, ...judgeError(error)], happened: firstLine(error) };

    function judgeError(found: unknown): string[] {
        if (!(found instanceof RefusedError))
            return [`it ended with ${found === undefined ? "success" : messageOf(found)}`];
        const { message, details, topic } = found;
        const { matrixCell } = details;
        const isExpectedCell = matrixCell?.scenario === scenario && matrixCell.verdict === verdict;
        const indexedVerdicts = verdict !== undefined && runbook.includes(`| \`${verdict}\``) ? [verdict] : [];
        return [
            ...(isExpectedCell ? [] : [`it was refused by the cell ${JSON.stringify(matrixCell)}: ${message}`]),
            ...[...indexedVerdicts, "Nothing was changed on this node."]
                .filter((words) => !message.includes(words))
                .map((words) => `its error does not say "${words}": ${message}`),
            ...(/scenario|verdict/i.test(firstLine(found)) ? [`its summary has a private term: ${message}`] : []),
            ...(splitLines(details.evidence).length === 0 ? ["its error names no evidence"] : []),
            ...(topic !== undefined && runbook.includes(`\n## ${topic}\n`) ? [] : ["its error names no runbook topic"]),
        ];
    }
}

export async function failureOf(operation: () => Promise<unknown>): Promise<unknown> {
    try {
        await operation();
        return undefined;
    } catch (error) {
        return error;
    }
}

export function firstLine(error: unknown): string {
    return error === undefined ? "success" : (messageOf(error).split("\n")[0] ?? "");
}
