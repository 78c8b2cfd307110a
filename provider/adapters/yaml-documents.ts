import {
    Composer,
    type CST,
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

/** Deeper than any file that people or programs write. */
const MAX_DEPTH = 200;

/**
 * The documents of a text that nobody has checked, each with its errors. The library calls itself for each level of a text, and a
 * process whose stack is full may end at once, with the locks that it holds; and it prints warnings that quote the text.
 */
export function yamlDocuments(text: string, options: Options = {}): Document[] {
    const composer = new Composer({ ...options, logLevel: "error" });
    const documents = [...composer.compose(tokensOf(text, options.lineCounter))];
    documents.forEach(refuseEndless);
    return documents;
}

/** As the library's own parser does it, but for the limit. */
function* tokensOf(text: string, lines: LineCounter | undefined): Generator<CST.Token> {
    const parser = new Parser(lines?.addNewLine);
    lines?.addNewLine(0);
    for (const lexeme of new Lexer().lex(text)) {
        yield* parser.next(lexeme);
        if (parser.stack.length <= MAX_DEPTH) continue;
        const { offset } = parser;
        throw new YAMLParseError([offset, offset + 1], "IMPOSSIBLE", "It is nested too deeply");
    }
    yield* parser.end();
}

/** An alias of what it stands in itself: whoever followed it would not come to an end. */
function refuseEndless(document: Document): void {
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
