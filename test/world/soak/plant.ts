/** For `mocha --require`: loads the provider with the planted fault that `PLANTED_FAULT` names. */
import { patchedCode } from "../engine/simulated-process";
import { PLANTED_FAULTS } from "./planted-faults";

type CompilableModule = NodeJS.Module & { _compile(code: string, file: string): void };

const fault = PLANTED_FAULTS.find(({ title }) => title === process.env["PLANTED_FAULT"]);
if (fault === undefined) throw new Error("PLANTED_FAULT names no planted fault");

// eslint-disable-next-line @typescript-eslint/no-deprecated -- Node.js 20 has no other hook for CommonJS
const { extensions } = require;
const loadUnpatched = extensions[".js"];
extensions[".js"] = (module, file): unknown => {
    if (!fault.patches.some((patch) => file.endsWith(`/provider/${patch.file}.js`))) return loadUnpatched(module, file);
    (module as CompilableModule)._compile(patchedCode(file, fault.patches), file);
    return undefined;
};
