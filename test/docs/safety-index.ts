/** The table of reliability.md that lists the main tests of each safety rule. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../world/support/root";

const PAGE = readFileSync(join(root, "docs/development/reliability.md"), "utf8");

/** A row starts with a link to its rule, and names its test files in code spans. */
export const ROWS = [...PAGE.matchAll(/^\| \[(\d+\. .*?)\]\(\.\.\/safety\.md#.*?\)(.*)$/gm)].map(
    ([, rule = "", cells = ""]) => ({ rule, files: [...cells.matchAll(/`(.*?)`/g)].map(([, file = ""]) => file) }),
);
