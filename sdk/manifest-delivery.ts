/**
 * The provider learns which nodes the program declares from the "manifest", a list that some nodes ("carriers") have as
 * an input. Under `--continue-on-error`, Pulumi skips every node that depends on a failed machine, and still runs the
 * deletes. If it has skipped all carriers, the provider would mistake the run for a `destroy`. This module then sends
 * the manifest through an extra resource without dependencies.
 */
import { createHash } from "node:crypto";
import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "./program-sdk";
import { internalsOf, isMocked, rpcKeepAlive } from "./sdk-internals";
import { manifestStub } from "./stub";

/** Watches the nodes of one manifest, and registers the extra resource if it is needed. */
export class ManifestDelivery {
    private pendingNodeCount = 0;
    private isManifestDelivered = false;
    private isNodeMissing = false;

    /** The returned `name` must be unique among the program's manifests, and the same in every run. */
    constructor(private readonly getManifest: () => { readonly name: string; readonly intent: pulumi.Inputs }) {}

    watch(node: pulumi.CustomResource & { readonly host: pulumi.Output<string> }, carriesManifest: boolean): void {
        if (sdk.runtime.isDryRun() || isMocked()) return;
        this.pendingNodeCount += 1;
        // These calls throw on an unsupported SDK, so they stay outside `awaitRegistration`, whose errors are ignored.
        const [urn, id, host] = [internalsOf(node.urn), internalsOf(node.id), internalsOf(node.host)];
        const keepAlive = rpcKeepAlive();
        const awaitRegistration = async (): Promise<void> => {
            await urn.promise();
            // An inline Automation API program ends after its last registration. Keep it alive until the next turn of
            // the event loop, in case the extra resource has to be registered.
            setImmediate(keepAlive());
            // A node that Pulumi skipped has unknown outputs. If it has never been created, its ID is unknown too.
            const [exists, wasProcessed] = await Promise.all([id.isKnown, host.isKnown]);
            this.isNodeMissing ||= !exists;
            this.isManifestDelivered ||= carriesManifest && exists && wasProcessed;
            this.pendingNodeCount -= 1;
            if (this.pendingNodeCount === 0 && this.isNodeMissing && !this.isManifestDelivered)
                this.registerManifestResource();
        };
        // Ignore the error: a failed registration is already reported for the node itself.
        awaitRegistration().catch(() => undefined);
    }

    private registerManifestResource(): void {
        const { name, intent } = this.getManifest();
        new Manifest(`unjoined-nodes-${createHash("sha256").update(name).digest("hex").slice(0, 8)}`, intent);
    }
}

/** A resource that only passes the manifest to the provider. The next run that does not need it deletes it. */
class Manifest extends sdk.dynamic.Resource {
    constructor(name: string, intent: pulumi.Inputs) {
        super(manifestStub, name, { intent }, {}, "mke", "Manifest");
    }
}
