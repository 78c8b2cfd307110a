/** For `mocha --require`: loads the provider with the planted fault that `PLANTED_FAULT` names. */
import { registerHooks } from "node:module";
import { fileURLToPath } from "node:url";
import { patchedCode } from "../engine/simulated-process";
import { PLANTED_FAULTS } from "./planted-faults";

const fault = PLANTED_FAULTS.find(({ title }) => title === process.env["PLANTED_FAULT"]);
if (fault === undefined) throw new Error("PLANTED_FAULT names no planted fault");

registerHooks({
    load(url, context, nextLoad) {
        const loaded = nextLoad(url, context);
        const isPatched = fault.patches.some((patch) => url.endsWith(`/provider/${patch.file}.js`));
        return isPatched ? { ...loaded, source: patchedCode(fileURLToPath(url), fault.patches) } : loaded;
    },
});
