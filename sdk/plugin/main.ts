#!/usr/bin/env node
/** `pulumi-resource-mke`: the plugin that `pulumi package add` turns into an SDK. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "../program-sdk";
import { learnRemoteParent } from "../sdk-internals";
import { Cluster, CLUSTER_TYPE, type ClusterComponentArgs } from "./cluster";

const schema = readFileSync(join(__dirname, "schema.json"), "utf8");

const provider: pulumi.provider.Provider = {
    version: (JSON.parse(schema) as { version: string }).version,
    schema,
    async construct(name, type, inputs, options) {
        if (type !== CLUSTER_TYPE) throw new Error(`unknown resource type ${type}`);
        if (options.parent !== undefined) await learnRemoteParent(options.parent);
        const { urn, outputs } = new Cluster(name, inputs as ClusterComponentArgs, options);
        return { urn, state: outputs };
    },
};

void sdk.provider.main(provider, process.argv.slice(2));
