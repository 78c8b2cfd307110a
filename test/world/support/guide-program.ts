import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { compileFunction } from "node:vm";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import ts from "typescript";
import { blocksOf } from "../../docs/blocks";

/** A program of a page or section, as the page prints it: the only one with these words. */
export function guideProgram(page: string, words: string): string {
    const [program, another] = blocksOf(page, /^typescript$/).filter((one) => one.includes(words));
    if (program === undefined || another !== undefined) {
        throw new Error(`${page} has ${program === undefined ? "no program" : "several programs"} with "${words}"`);
    }
    return program;
}

/** Applies a guide's `diff` block to a program. */
export function applyDiff(text: string, diff: string): string {
    const without = (sign: string): string => diff.replace(new RegExp(`^[${sign}].*\n`, "gm"), "").replace(/^./gm, "");
    assert.ok(text.includes(without("+")), `the program lacks:\n${without("+")}\nIt is:\n${text}`);
    return text.replace(without("+"), without("-"));
}

/** Runs it, with these modules in place of those that it imports; what it exports are the stack's outputs. */
export function asProgram(source: string, modules: Readonly<Record<string, unknown>>): PulumiFn {
    const options = { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 };
    const { outputText } = ts.transpileModule(source, { compilerOptions: options });
    const load = createRequire(__filename);
    const run = compileFunction(outputText, ["require", "exports"]) as (require: unknown, exports: object) => void;
    return () => {
        const exports = {};
        run((name: string) => modules[name] ?? (load(name) as unknown), exports);
        return Promise.resolve(exports);
    };
}
