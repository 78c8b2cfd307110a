/** Checks that an error is the provider's own and names a next step. The soak and `test/world/lab` use it. */

/** The provider's own errors start with `<stage> on <host>: ` or `<stage>: `. */
const PROVIDER_ERROR = /^[a-z`][^\n]{0,90}?: \S/;
const CRASH =
    /\b(TypeError|ReferenceError|RangeError|SyntaxError)\b|is not a function|Cannot read prop|undefined|\[object /;

export function errorViolations(message: string): string[] {
    if (!PROVIDER_ERROR.test(message) || CRASH.test(message)) return [`an error is not clear: ${message}`];
    // The evidence is indented, and the summary of the cluster is no advice.
    const advice = message.split("\n").filter((line, index) => index > 0 && !/^( |cluster[,:] )/.test(line));
    return advice.join() === "Nothing was changed on this node." ? [`an error has no next step: ${message}`] : [];
}
