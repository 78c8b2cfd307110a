// Derives the Pulumi package schema from the types of sdk/plugin/cluster.ts. Pulumi's own analyzer rejects unions, which the inputs use.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";

const ANY = { $ref: "pulumi.json#/Any" };
const PRIMITIVES = {
    string: ts.TypeFlags.StringLike,
    number: ts.TypeFlags.NumberLike,
    boolean: ts.TypeFlags.BooleanLike,
};
/** `Cluster` names the resource. */
const RENAMED = { Partial: "ClusterSettings" };

const nameOf = (type) => (type.aliasSymbol ?? type.symbol)?.name;
const partsOf = (type) => (type.isUnionOrIntersection() ? type.types : [type]);
const outputIn = (type) => partsOf(type).find((part) => nameOf(part) === "OutputInstance");

class Converter {
    types = {};

    constructor(checker) {
        this.checker = checker;
    }

    description(symbol) {
        return ts.displayPartsToString(symbol.getDocumentationComment(this.checker));
    }

    object(type) {
        const members = type.getProperties();
        const property = (member) => ({
            ...this.value(this.checker.getTypeOfSymbol(member)),
            description: this.description(member),
        });
        return {
            type: "object",
            description: this.description(
                type.aliasSymbol?.name in RENAMED
                    ? type.aliasTypeArguments[0].symbol
                    : (type.aliasSymbol ?? type.symbol),
            ),
            properties: Object.fromEntries(members.map((member) => [member.name, property(member)])),
            required: members.filter(({ flags }) => !(flags & ts.SymbolFlags.Optional)).map(({ name }) => name),
        };
    }

    /** A value is `plain` unless its type admits an Output, or it is part of one. */
    value(type, isInOutput = false) {
        const alternatives = (type.isUnion() ? type.types : [type]).filter(
            ({ flags }) => !(flags & ts.TypeFlags.Undefined),
        );
        if (alternatives.some(({ flags }) => flags & (ts.TypeFlags.Unknown | ts.TypeFlags.NonPrimitive))) return ANY;
        const plain = alternatives.filter((one) => nameOf(one) !== "Promise" && !outputIn(one));
        if (plain.length === 0) return this.value(this.checker.getTypeArguments(outputIn(alternatives[0]))[0], true);
        const specs = plain.map((one) => this.single(one, isInOutput));
        const oneOf = [...new Map(specs.map((spec) => [JSON.stringify(spec), spec])).values()];
        return {
            ...(oneOf.length === 1 ? oneOf[0] : { oneOf }),
            ...(plain.length === alternatives.length && !isInOutput && { plain: true }),
        };
    }

    single(type, isInOutput) {
        const primitive = Object.keys(PRIMITIVES).find((name) => type.flags & PRIMITIVES[name]);
        if (primitive) return { type: primitive };
        if (this.checker.isArrayType(type))
            return { type: "array", items: this.value(type.getNumberIndexType(), isInOutput) };
        if (type.getStringIndexType())
            return { type: "object", additionalProperties: this.value(type.getStringIndexType(), isInOutput) };
        const name = RENAMED[nameOf(type)] ?? /^(\w+)Args$/.exec(nameOf(type))?.[1];
        if (!name) throw new Error(`the schema has no name for the type ${this.checker.typeToString(type)}`);
        const token = `mke:index:${name}`;
        this.types[token] ??= this.object(type);
        return { $ref: `#/types/${token}` };
    }
}

export function pluginSchema(root, target) {
    const file = join(target, "sdk/plugin/cluster.d.ts");
    const program = ts.createProgram([file], {
        strict: true,
        module: ts.ModuleKind.Node16,
        lib: ["lib.es2022.d.ts"],
        types: [],
    });
    const checker = program.getTypeChecker();
    const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)));
    const converter = new Converter(checker);
    const [inputs, outputs] = ["ClusterComponentArgs", "ClusterOutputs"].map((name) =>
        converter.object(checker.getDeclaredTypeOfSymbol(exported.find((symbol) => symbol.name === name))),
    );
    const { version, description, license } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
    const cluster = {
        ...outputs,
        isComponent: true,
        description: inputs.description,
        inputProperties: inputs.properties,
        requiredInputs: inputs.required,
    };
    return {
        name: "mke",
        version,
        description,
        license,
        resources: { "mke:index:Cluster": cluster },
        types: converter.types,
    };
}
