#!/usr/bin/env node
/** `pulumi-resource-mke`: the plugin that `pulumi install` turns into an SDK. */
import "../node-version";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type * as pulumi from "@pulumi/pulumi";
import { ProgramError } from "../program-error";
import { sdk } from "../program-sdk";
import { refuseUpdate } from "../refusal";
import { internalsOf, recordRemoteParentTypes, watchConstructRequests } from "../sdk-internals";
import { Cluster, CLUSTER_TYPE, type ClusterComponentArgs } from "./cluster";
import { translateClusterOptions } from "./options";

const schema = readFileSync(join(__dirname, "schema.json"), "utf8");
const findConstructRequest = watchConstructRequests();

const provider: pulumi.provider.Provider = {
    version: (JSON.parse(schema) as { version: string }).version,
    schema,
    async construct(name, type, inputs, options) {
        if (type !== CLUSTER_TYPE) throw new Error(`unknown resource type ${type}`);
        if (options.parent !== undefined) await recordRemoteParentTypes(options.parent);
        const opts = await translateClusterOptions(await findConstructRequest(name, options.parent), inputs, options);
        try {
            const { urn, outputs } = new Cluster(name, inputs as ClusterComponentArgs, opts);
            return { urn, state: outputs };
        } catch (error) {
            // A Python program prints a traceback for any error of `construct`, even an InputPropertiesError. So report
            // the error through a resource whose `check` fails, which ends the run without a traceback.
            if (error instanceof ProgramError)
                await internalsOf(refuseUpdate(name, error.message, opts.parent).urn).promise();
            throw error;
        }
    },
};

void sdk.provider.main(provider, process.argv.slice(2));
