/** For `mocha --require`: loads the provider with the planted fault that `PLANTED_FAULT` names. */
import { PLANTED_FAULTS } from "./planted-faults";
import { patchedCode } from "../engine/simulated-process";

type Compiling = NodeJS.Module & { _compile(code: string, file: string): void };

const fault = PLANTED_FAULTS.find(({ title }) => title === process.env["PLANTED_FAULT"]);
if (fault === undefined) throw new Error("PLANTED_FAULT names no planted fault");

// eslint-disable-next-line @typescript-eslint/no-deprecated -- Node.js 20 has no other hook for CommonJS
const { extensions } = require;
const load = extensions[".js"];
extensions[".js"] = (module, file): unknown => {
    if (!fault.patches.some((patch) => file.endsWith(`/provider/${patch.file}.js`))) return load(module, file);
    (module as Compiling)._compile(patchedCode(file, fault.patches), file);
    return undefined;
};
