// The package is an ES module, which Node.js can require since 20.19. `hostsFromFile` is synchronous, so it cannot await an import.
// eslint-disable-next-line @typescript-eslint/no-require-imports -- TypeScript's `module: node16` rejects a static import.
const { legacyHookDecode } = require("@exodus/bytes/encoding-lite.js") as {
    readonly legacyHookDecode: (bytes: Uint8Array) => string;
};

/** The WHATWG Encoding Standard's "decode": UTF-8, or UTF-16 with a byte order mark. Invalid bytes become U+FFFD. */
export function decodeText(bytes: Uint8Array): string {
    return legacyHookDecode(bytes);
}
