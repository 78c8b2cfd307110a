/** A child process that measures how long the provider takes to load for a preview, after Pulumi's SDK has loaded. */
import { createRequire } from "node:module";
import type * as Provider from "../../../provider";
import { serve } from "./bench-process";
import { SDK_LOAD_SECONDS } from "./sdk-load-time";

export type LoadTimeMethods = typeof methods;

/** Both values are in milliseconds. `provider` includes the first calls of `check` and `diff`. */
export type LoadTimes = Readonly<Record<"sdk" | "provider", number>>;

const INPUTS = { host: "10.0.0.12", cluster: { controllers: [{ host: "10.0.0.11" }] }, owner: "o/p/s/n" };

const methods = {
    async load(): Promise<LoadTimes> {
        const start = performance.now();
        // The serialised provider in a Pulumi state loads the package in the same way.
        const { worker } = createRequire(__filename)("pulumi-mke/provider") as typeof Provider;
        const { inputs } = await worker.check({}, INPUTS);
        await worker.diff("w1", inputs, inputs);
        return { sdk: SDK_LOAD_SECONDS * 1000, provider: performance.now() - start };
    },
};

serve(methods);
