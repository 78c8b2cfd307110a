import assert from "node:assert/strict";
import { join } from "node:path";
import { before, describe, it } from "mocha";
import ts from "typescript";
import { root } from "../world/support/root";
import { readPage } from "./blocks";

/** The exported type whose fields each section on inputs lists, without those of the type `except`. */
const SECTIONS: Readonly<Record<string, { type: string; except?: string }>> = {
    "All nodes": { type: "NodeArgs" },
    "Controllers only": { type: "MkeControllerNodeArgs", except: "NodeArgs" },
    "Workers only": { type: "MkeWorkerNodeArgs", except: "NodeArgs" },
    "`MkeControlPlane` inputs": { type: "MkeControlPlaneArgs", except: "MkeControllerNodeArgs" },
    "`MkeWorkerPool` inputs": { type: "MkeWorkerPoolArgs", except: "MkeWorkerNodeArgs" },
};
/** The same for the sections that are named after an input. */
const NESTED: Readonly<Record<string, string>> = {
    connection: "ConnectionArgs",
    "connection.openSsh": "OpenSshArgs",
    cluster: "ClusterArgs",
    k0s: "K0sArgs",
    drain: "DrainArgs",
    "drain.rules": "DrainRuleArgs",
    files: "FileArgs",
    pool: "PoolArgs",
    maintenance: "MaintenanceArgs",
    hooks: "HookArgs",
    backup: "BackupArgs",
    lock: "LockArgs",
    mke: "MkeArgs",
    registry: "RegistryArgs",
    timeouts: "TimeoutArgs",
    preflight: "PreflightArgs",
};

type TypesByField = Record<string, string>;

describe("the types on the reference page", function () {
    this.timeout("2m");
    let fieldsOf: (name: string) => TypesByField;
    before(() => void (fieldsOf = readExportedTypes()));

    it("are those of every input in the source", () => {
        const expected = Object.fromEntries([
            ...Object.entries(SECTIONS).map(([heading, { type, except }]) => {
                const inherited = except === undefined ? {} : fieldsOf(except);
                const own = Object.entries(fieldsOf(type)).filter(([name, text]) => inherited[name] !== text);
                return [heading, Object.fromEntries(own)] as const;
            }),
            ...Object.entries(NESTED).map(([input, type]) => [`\`${input}\``, fieldsOf(type)] as const),
        ]);
        assert.deepEqual(readTables("inputs"), expected);
    });

    it("are those of every output in the source", () => {
        const { "Observed state": observed, "Inputs as outputs": inputs, ...components } = readTables("outputs");
        assert.deepEqual(
            { ...observed, ...inputs },
            { ...fieldsOf("MkeControllerNode"), ...fieldsOf("MkeWorkerNode") },
        );
        assert.deepEqual(components, {
            "`MkeControlPlane` outputs": fieldsOf("MkeControlPlane"),
            "`MkeWorkerPool` outputs": fieldsOf("MkeWorkerPool"),
        });
    });
});

/** The fields of each section's table that has the column "Type", without their prefixes. */
function readTables(anchor: string): Record<string, TypesByField> {
    const sections = readPage(`docs/reference.md#${anchor}`).split(/^#+ /m);
    const tables = sections.filter((section) => /\| Type +\|/.test(section));
    return Object.fromEntries(
        tables.map((section) => {
            const rows = [...section.matchAll(/^\| (`[^|]+) \| `(.+?)` +\|/gm)];
            const fields = rows.flatMap(([, names = "", type = ""]) =>
                [...names.matchAll(/(\w+)`/g)].map(([, name = ""]) => [name, type.replaceAll("\\|", "|")] as const),
            );
            return [section.slice(0, section.indexOf("\n")), Object.fromEntries(fields)];
        }),
    );
}

/** Returns a function that lists the public fields of an exported type, without those that Pulumi declares. */
function readExportedTypes(): (name: string) => TypesByField {
    const entry = join(root, "sdk", "index.ts");
    const program = ts.createProgram([entry], { strict: true, module: ts.ModuleKind.Node16, types: [] });
    const checker = program.getTypeChecker();
    const index = checker.getSymbolAtLocation(program.getSourceFile(entry) ?? assert.fail(entry));
    const exports = checker.getExportsOfModule(index ?? assert.fail(entry));

    const describeType = (node: ts.TypeNode): string => {
        if (ts.isIndexedAccessTypeNode(node) && ts.isLiteralTypeNode(node.indexType)) {
            const owner = checker.getTypeFromTypeNode(node.objectType);
            return describeType(typeNodeOf(owner.getProperty(node.indexType.getText().slice(1, -1))) ?? assert.fail());
        }
        if (ts.isTypeOperatorNode(node)) return describeType(node.type);
        if (ts.isUnionTypeNode(node)) return node.types.map(describeType).join(" | ");
        if (ts.isArrayTypeNode(node)) return `${describeType(node.elementType).replace(/.* \| .*/, "($&)")}[]`;
        if (!ts.isTypeReferenceNode(node)) return node.getText();
        const name = node.typeName.getText().replace("pulumi.", "");
        const parameters = node.typeArguments?.map(describeType).join(", ");
        if (parameters !== undefined)
            return /^(Input|Output|Readonly|NonNullable|Unwrap)$/.test(name) ? parameters : `${name}<${parameters}>`;
        // An alias for a few strings is spelled out.
        const type = checker.getTypeFromTypeNode(node);
        const isChoice = type.isUnion() && type.types.every((member) => member.isStringLiteral());
        const members = isChoice ? type.types.map((member) => checker.typeToString(member)) : [name];
        return members.sort().join(" | ");
    };

    return (name) => {
        const alias = exports.find((symbol) => symbol.name === name) ?? assert.fail(`${name} is not exported`);
        const properties = checker.getDeclaredTypeOfSymbol(checker.getAliasedSymbol(alias)).getProperties();
        return Object.fromEntries(
            properties.flatMap((property) => {
                const node = typeNodeOf(property);
                return node === undefined ? [] : [[property.name, describeType(node)]];
            }),
        );
    };
}

function typeNodeOf(property: ts.Symbol | undefined): ts.TypeNode | undefined {
    const [node] = property?.declarations ?? [];
    if (node === undefined || node.getSourceFile().fileName.includes("node_modules")) return undefined;
    if (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier) return undefined;
    // An input that has no effect still compiles, but the manual omits it.
    if (node.getFullText().includes("Has no effect, and can be deleted.")) return undefined;
    const isField = ts.isPropertySignature(node) || ts.isPropertyDeclaration(node) || ts.isGetAccessor(node);
    return isField ? node.type : undefined;
}
