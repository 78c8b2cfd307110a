/** A child process that measures how long the provider takes to load for an offline preview, after Pulumi's SDK has loaded. */
import { createRequire } from "node:module";
import type * as Provider from "../../../provider";
import { serve } from "./bench-process";
import { SDK_LOAD_SECONDS } from "./sdk-load-time";

/** These hosts do not exist, and a live preview would connect to them. pool-preview.ts measures the live preview. */
const INPUTS = {
    preview: "offline",
    host: "10.0.0.12",
    cluster: { controllers: [{ host: "10.0.0.11" }] },
    owner: "org/project/stack/w1",
};

export const methods = {
    /** Returns both load times. The time of the provider includes its first calls of `check` and `diff`. */
    async load() {
        const start = performance.now();
        // The serialised provider in a Pulumi state loads the package in the same way.
        const { worker } = createRequire(__filename)("pulumi-mke/provider") as typeof Provider;
        const { inputs } = await worker.check({}, INPUTS);
        await worker.diff("w1", inputs, inputs);
        return { sdkMs: SDK_LOAD_SECONDS * 1000, providerMs: performance.now() - start };
    },
};

serve(methods);
