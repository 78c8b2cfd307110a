/** `install.js FOLDER` installs the Pulumi CLI. It is a separate process, because the installer cannot be aborted. */
import { PulumiCommand } from "@pulumi/pulumi/automation";

const [, , root] = process.argv;

PulumiCommand.install(root === undefined ? {} : { root }).catch((error: unknown) => {
    process.stderr.write(`${String(error)}\n`);
    process.exitCode = 1;
});
