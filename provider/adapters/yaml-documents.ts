import {
    Composer,
    CST,
    type Document,
    type DocumentOptions,
    isNode,
    Lexer,
    type LineCounter,
    type ParseOptions,
    Parser,
    type SchemaOptions,
    visit,
    YAMLParseError,
} from "yaml";

type Options = ParseOptions & DocumentOptions & SchemaOptions & { readonly lineCounter?: LineCounter };

/** The nesting limit, which is far above the depth of any legitimate file. */
const MAX_DEPTH = 200;
/**
 * Limits memory use, because the library needs hundreds of bytes per token. For comparison, a file of 20,000 hosts with
 * 17 fields each has 1,310,000 tokens.
 */
const MAX_TOKENS = 1_500_000;
const MAX_DOCUMENTS = 10_000;
/** White space takes less memory, and counts as a fraction of a token. */
const WHITE_SPACE = /^[ \t\r\n]/;
const WHITE_SPACE_WEIGHT = 0.25;

/**
 * Parses untrusted YAML into documents, each with its errors. Depth is limited because the library recurses, and a
 * stack overflow can kill the process while it holds locks. The library's warnings are disabled, because they quote the
 * input.
 */
export function parseYamlDocuments(text: string, options: Options = {}): Document[] {
    const composer = new Composer({ ...options, logLevel: "error" });
    const documents: Document[] = [];
    const { stackTraceLimit } = Error;
    // The library creates an Error for each bad token, and their stack traces would fill the heap.
    Error.stackTraceLimit = 0;
    try {
        for (const document of composer.compose(tokenizeWithLimits(text, options.lineCounter))) {
            if (documents.push(document) > MAX_DOCUMENTS) {
                throwParseError(document.range[0], `It exceeds the limit of ${MAX_DOCUMENTS} documents`);
            }
        }
    } finally {
        Error.stackTraceLimit = stackTraceLimit;
    }
    documents.forEach(rejectCyclicAliases);
    return documents;
}

/** The library's own parsing loop, with limits added. */
function* tokenizeWithLimits(text: string, lineCounter: LineCounter | undefined): Generator<CST.Token> {
    const parser = new Parser(lineCounter?.addNewLine);
    lineCounter?.addNewLine(0);
    let tokenCount = 0;
    for (const lexeme of new Lexer().lex(text)) {
        yield* parser.next(lexeme);
        if (lexeme !== CST.SCALAR) tokenCount += WHITE_SPACE.test(lexeme) ? WHITE_SPACE_WEIGHT : 1;
        if (tokenCount > MAX_TOKENS)
            throwParseError(parser.offset, `It exceeds the limit of ${MAX_TOKENS} YAML tokens`);
        if (parser.stack.length > MAX_DEPTH) throwParseError(parser.offset, "It is nested too deeply");
    }
    yield* parser.end();
}

function throwParseError(offset: number, message: string): never {
    throw new YAMLParseError([offset, offset + 1], "IMPOSSIBLE", message);
}

/** Rejects an alias inside its own anchor, which would expand forever. */
function rejectCyclicAliases(document: Document): void {
    visit(document, {
        Alias: (_key, { source, range }, path) => {
            if (!path.some((node) => isNode(node) && "anchor" in node && node.anchor === source)) return undefined;
            const [start = 0, end = start] = range ?? [];
            document.errors.push(
                new YAMLParseError([start, end], "BAD_ALIAS", "An alias refers to an anchor that contains it"),
            );
            return visit.BREAK;
        },
    });
}
