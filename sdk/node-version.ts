/**
 * Stops on an unsupported Node.js, which npm only warns of. Otherwise an operation could fail after its first change.
 * Every entry point imports this module first, because older versions cannot parse some of the other modules.
 */
const MINIMUM_MAJOR = 26;

if (parseInt(process.versions.node, 10) < MINIMUM_MAJOR) {
    const message = `pulumi-mke requires Node.js ${MINIMUM_MAJOR} or newer, but ${process.execPath} is ${process.versions.node}`;
    const isOwnExecutable = require.main?.children.includes(module) === true;
    if (isOwnExecutable) {
        console.error(message);
        process.exit(1);
    }
    // Pulumi prints no stack trace for an error with this mark.
    throw Object.assign(new Error(message), { stack: message, __pulumiRunError: true });
}
