/**
 * `pulumi-mke convert` generates a Pulumi program from a hosts file, such as k0sctl.yaml. Private keys and environment
 * variables must be read when that program runs, so this file turns them into TypeScript expressions. For example,
 * `${USER:-root}` becomes an expression that reads `process.env` and falls back to "root".
 *
 * The `code` template tag builds source text. It writes interpolated values as literals, unless they are already
 * `Code`.
 */
import { isAbsolute } from "node:path";
import type { Variable, Variables } from "../provider/hosts-file";
import { isObject } from "../provider/model/raw-object";
import { type Code, code, comment, isCode, propertyAccess } from "./code";

/**
 * Something that the generated program needs at its top. "environment" is a comment about environment variables. Every
 * other value is the name of an import or a definition (see `preamble`).
 */
type PreambleItem = "readFileSync" | "homedir" | "join" | "resolve" | "baseDir" | "localPath" | "unset" | "environment";

/**
 * The hosts file reader normalises these fields. The generated program must do the same to a value that it reads from
 * an environment variable.
 */
const NORMALIZERS: readonly (readonly [field: RegExp, normalize: (value: Code) => Code])[] = [
    [/(^|\.)connection\.(proxy\.)?port$/, (value) => code`Number(${value})`],
    [/^k0s\.version$/, (value) => code`${value}.replace(/^(?=\d)/, "v")`],
    [/^nodeName$/, (value) => code`${value}.toLowerCase()`],
    [/^(dataDir|kubeletRootDir)$/, (value) => code`${value}.replace(/\/+$/, "")`],
];

/** These inputs hold arbitrary JSON, in which null is meaningful. In other inputs, a null field is dropped. */
const FREE_FORM_INPUTS = /^(k0sConfig|triggers)(\.|$)/;

/** Builds the expressions for local files and environment variables, and tracks the imports and helpers they need. */
export class ExpressionBuilder {
    private readonly usedPreambleItems = new Set<PreambleItem>();

    constructor(
        private readonly variables: Variables,
        /** The hosts file's directory, relative to the Pulumi project. */
        private readonly directory: string,
    ) {}

    /** An expression that reads the private key in this file. */
    readonly resolveKey = (path: string): Code =>
        this.withPreamble(["readFileSync"], code`readFileSync(${this.resolvePath(path)}, "utf8")`);

    /** An expression for a local path. Expands `~/`, and resolves a relative path against the hosts file's folder. */
    readonly resolvePath = (path: string): Code => {
        if (isAbsolute(path)) return this.convertText(path);
        if (path.startsWith("~/"))
            return this.withPreamble(["join", "homedir"], code`join(homedir(), ${this.convertText(path.slice(2))})`);
        // The path starts with a variable, so only the generated program can tell whether it begins with `~/`.
        if (typeof this.variables.splitAtVariables(path)[0] === "object") {
            return this.withPreamble(
                ["localPath", "join", "homedir", "resolve", "baseDir"],
                code`localPath(${this.convertText(path)})`,
            );
        }
        return this.withPreamble(["resolve", "baseDir"], code`resolve(baseDir, ${this.convertText(path)})`);
    };

    /**
     * Replaces the environment variables in a value with `process.env` expressions. `field` is the value's dotted path
     * in the inputs, such as `connection.port`.
     */
    convertValue(value: unknown, field = ""): unknown {
        if (isCode(value)) return value;
        if (Array.isArray(value)) return value.map((item) => this.convertValue(item, field));
        if (isObject(value)) {
            const entries = Object.entries(value).flatMap(([name, item]) => {
                const path = field === "" ? name : `${field}.${name}`;
                return item === null && !FREE_FORM_INPUTS.test(field)
                    ? []
                    : [[name, this.convertValue(item, path)] as const];
            });
            return Object.fromEntries(entries);
        }
        if (typeof value !== "string" || this.variables.findIn(value).length === 0) return value;
        const text = this.convertText(value);
        return NORMALIZERS.find(([pattern]) => pattern.test(field))?.[1](text) ?? text;
    }

    /** The imports and helpers for the expressions built so far. */
    preamble(): Code[] {
        const ifUsed = (preambleItem: PreambleItem, ...lines: Code[]): Code[] =>
            this.usedPreambleItems.has(preambleItem) ? lines : [];
        const pathImports = [...ifUsed("join", code`join`), ...ifUsed("resolve", code`resolve`)];
        return [
            ...ifUsed("readFileSync", code`import { readFileSync } from "node:fs";`),
            ...ifUsed("homedir", code`import { homedir } from "node:os";`),
            ...(pathImports.length === 0
                ? []
                : [code`import { ${pathImports.reduce((a, b) => code`${a}, ${b}`)} } from "node:path";`]),
            code`import * as mke from "pulumi-mke";`,
            ...ifUsed(
                "baseDir",
                code``,
                comment("The directory of the converted file, relative to the Pulumi project."),
                code`const baseDir = ${this.directory};`,
            ),
            ...ifUsed(
                "localPath",
                code`const localPath = (path: string) => (path.startsWith("~/") ? join(homedir(), path.slice(2)) : resolve(baseDir, path));`,
            ),
            ...ifUsed(
                "environment",
                code``,
                comment("As in k0sctl, $NAME and $1 are environment variables anywhere in the file, even in a script."),
                comment("For a literal $, write $$ in the file and convert it again."),
            ),
            ...ifUsed(
                "unset",
                code``,
                code`function unset(name: string): never {`,
                code`    throw new Error("The environment variable " + name + " is not set");`,
                code`}`,
            ),
        ];
    }

    private convertText(text: string): Code {
        const [first = code`""`, ...rest] = this.variables.splitAtVariables(text).map((part) => this.convertPart(part));
        return rest.length === 0 ? first : code`(${rest.reduce((sum, part) => code`${sum} + ${part}`, first)})`;
    }

    private convertPart(part: string | Variable): Code {
        if (typeof part === "string") return code`${part}`;
        const value = this.withPreamble(["environment"], propertyAccess(code`process.env`, part.name));
        // `substitute` is the `word` in a shell expansion such as `${NAME:-word}`.
        switch (part.substituteWhen) {
            case "never":
                return this.withPreamble(["unset"], code`(${value} ?? unset(${part.name}))`);
            case "if-unset":
                return code`(${value} ?? ${this.convertPart(part.substitute)})`;
            case "if-empty":
                return code`(${value} || ${this.convertPart(part.substitute)})`;
            case "if-set":
                return code`(${value} === undefined ? "" : ${this.convertPart(part.substitute)})`;
        }
    }

    private withPreamble(preambleItems: readonly PreambleItem[], expression: Code): Code {
        preambleItems.forEach((preambleItem) => this.usedPreambleItems.add(preambleItem));
        return expression;
    }
}
