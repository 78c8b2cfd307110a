import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { readRunbook } from "../../cli/runbook";
import { runbookLink, type Topic, TOPICS } from "../../provider/basics/topics";
import { root } from "../world/support/root";

const text = readRunbook();
const headings = [...text.matchAll(/^## (?<topic>.+)$/gm)].map((match) => match.groups?.["topic"] ?? "");

function section(topic: string): string {
    const [, rest = ""] = text.split(`\n## ${topic}\n`);
    return rest.split("\n## ")[0] ?? "";
}

/** The commands of one part of a section, without the remarks that say where they run. */
function commandsIn(part: string): string[] {
    const blocks = [...part.matchAll(/```sh\n(?<commands>[^]*?)```/g)].map((match) => match.groups?.["commands"] ?? "");
    return blocks.flatMap((block) => block.split("\n")).filter((line) => line.trim() !== "" && !line.startsWith("#"));
}

describe("the runbook", () => {
    for (const topic of TOPICS) {
        it(`explains for ${topic} how to diagnose, how to repair, and when to continue`, () => {
            assert.ok(headings.includes(topic));
            const parts =
                /\*\*Check\.\*\*(?<look>[^]*)\*\*Repair\.\*\*(?<repair>[^]*)\*\*Safe to continue when\*\*(?<safe>[^]*)/;
            const { look = "", repair = "", safe = "" } = parts.exec(section(topic))?.groups ?? {};
            assert.ok(commandsIn(look).length > 0, "no commands to look");
            assert.ok(commandsIn(repair).length > 0, "no commands to repair");
            assert.ok(commandsIn(repair).some(changesSomething), "nothing in its repair changes anything");
            assert.match(safe, /^ [^]{20,}\.\n/);
        });

        it(`gives valid shell commands for ${topic}, and the place to run each block`, () => {
            for (const { groups } of section(topic).matchAll(/```sh\n(?<commands>[^]*?)```/g)) {
                const commands = groups?.["commands"] ?? "";
                assert.match(commands, /^# \w/);
                const { status, stderr } = spawnSync("sh", ["-n"], { input: commands, encoding: "utf8" });
                assert.equal(status, 0, stderr);
            }
        });
    }

    it("lists every topic, and only topics, in the tables of its index by symptom", () => {
        const rows = section("Index by symptom").match(/^\|.*/gm) ?? [];
        const links = rows.flatMap((row) => [...row.matchAll(/\]\(#([^)]+)\)/g)].map(([, anchor]) => anchor));
        assert.deepEqual([...new Set(links)].sort(), [...TOPICS].sort());
    });

    it("has the section on the page that each error prints", () => {
        const leadsToSection = (topic: Topic): boolean => {
            const [, page = ""] = /(docs\/\w+\.md)#/.exec(runbookLink(topic)) ?? [];
            return readFileSync(join(root, page), "utf8").includes(`\n## ${topic}\n`);
        };
        assert.deepEqual(
            TOPICS.filter((topic) => !leadsToSection(topic)),
            [],
        );
    });

    it("has no section that no error leads to", () => {
        const general = ["Index by symptom", "Index by error text", "Before anything else"];
        assert.deepEqual(headings.filter((heading) => !general.includes(heading)).sort(), [...TOPICS].sort());
    });
});

function changesSomething(command: string): boolean {
    return /\b(systemctl (re)?start|systemctl disable|etcd leave|reset|restore|delete|patch|annotate|label node|sed -i|member\/remove|rm |mv |useradd|pulumi up$)/.test(
        command,
    );
}
