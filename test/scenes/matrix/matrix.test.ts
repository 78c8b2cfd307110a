// @shards 3
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { type DocumentCell, readDocument } from "./document";
import { LogLines } from "./log-lines";
import { type MatrixRun, nameOf, startMatrix, statesOf } from "./run-all";

const document = readDocument();
const repeated = repeatedRefusals(document);

it("the node matrix has 204 cells", () => {
    assert.equal(document.length, 204);
});

describeCells(
    "the scenario matrix",
    document.filter((cell) => !repeated.has(cell)),
);
describeCells("the refusals of the scenario matrix, whatever the verdict @long", [...repeated]);

/** All of them run at once, as `npm run matrix` does; a test waits for its own. */
function describeCells(title: string, cells: readonly DocumentCell[]): void {
    describe(title, function () {
        this.timeout("30m");
        const log = new LogLines();
        let run: MatrixRun;

        before(() => {
            log.start();
            run = startMatrix(log, cells);
        });

        after(async () => {
            await run.done;
            log.stop();
        });

        for (const cell of cells) {
            it(`${nameOf(cell)}: ${cell.words}`, async () => {
                const { problems, log: lines } = await run.resultOf(cell);
                assert.deepEqual(problems, [], lines.join("\n"));
            });
        }
    });
}

/** Of states in which all is refused, each scenario has one for each kind of node in `test:integration`: in the others only the verdict differs. */
function repeatedRefusals(cells: readonly DocumentCell[]): ReadonlySet<DocumentCell> {
    const refused = statesOf(cells).filter((state) => state.every(({ words }) => words.startsWith("report, fail")));
    const scenarioOf = ([cell]: readonly DocumentCell[]): string => `${cell?.kind} ${cell?.scenario}`;
    const firstOnes = new Map([...refused].reverse().map((state) => [scenarioOf(state), state]));
    return new Set(refused.filter((state) => firstOnes.get(scenarioOf(state)) !== state).flat());
}
