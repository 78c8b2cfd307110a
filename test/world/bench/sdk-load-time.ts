/** Loads Pulumi's SDK and measures how long that takes. Import this module first, before anything else loads the SDK. */
import { createRequire } from "node:module";

const start = performance.now();
createRequire(__filename)("@pulumi/pulumi");
export const SDK_LOAD_SECONDS = (performance.now() - start) / 1000;
