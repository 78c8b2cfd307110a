/**
 * Ensures that the provider learns which nodes the program declares, even if Pulumi skips those nodes.
 *
 * The list of declared nodes is called the "manifest" (unrelated to Kubernetes manifests). Normally, some of the node
 * resources carry it to the provider in their hidden input `intent`.
 *
 * Suppose that w2 replaces w1 under `--continue-on-error`, and creating w2's VM fails. Pulumi skips w2, but still
 * deletes w1. If no other node has delivered the manifest, the provider mistakes the run for `pulumi destroy`, and
 * erases w1 although w2 never joined. To prevent that, this module sends the manifest through an extra resource. That
 * resource has no dependencies, so the failure does not make Pulumi skip it.
 */
import type * as pulumi from "@pulumi/pulumi";
import { reportedElsewhere } from "../provider/basics/best-effort";
import { sha256Hex } from "../provider/basics/hash";
import type { IntentInputs } from "./intent-inputs";
import { sdk } from "./program-sdk";
import { internalsOf, isMocked, rpcKeepAlive } from "./sdk-internals";
import { manifestStub } from "./stub";

/** Watches the nodes of one manifest, and registers the extra resource if it is needed. */
export class ManifestDelivery {
    /** The number of watched nodes whose registration has not finished. */
    private pendingNodeCount = 0;
    private isManifestDelivered = false;
    /** A declared node does not exist, because Pulumi did not create it. */
    private isNodeMissing = false;

    /** `getManifest` must return a `name` that is unique among the program's manifests, and the same in every run. */
    constructor(private readonly getManifest: () => { readonly name: string; readonly intent: IntentInputs }) {}

    watch(node: pulumi.CustomResource & { readonly host: pulumi.Output<string> }, carriesManifest: boolean): void {
        if (sdk.runtime.isDryRun() || isMocked()) return;
        this.pendingNodeCount += 1;
        // These calls throw on an unsupported SDK, so they stay outside `awaitRegistration`, whose errors are ignored.
        const [urn, id, host] = [internalsOf(node.urn), internalsOf(node.id), internalsOf(node.host)];
        const keepAlive = rpcKeepAlive();
        const awaitRegistration = async (): Promise<void> => {
            await urn.promise();
            // An inline Automation API program ends after its last registration, but the extra resource may still be
            // needed. `keepAlive()` keeps the program running, and returns a callback that releases it.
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
        void reportedElsewhere(awaitRegistration());
    }

    private registerManifestResource(): void {
        const { name, intent } = this.getManifest();
        const resourceName = `unjoined-nodes-${sha256Hex(name).slice(0, 8)}`;
        new Manifest(manifestStub, resourceName, { intent }, {}, "mke", "Manifest");
    }
}

/** A resource that only passes the manifest to the provider. The next run that does not need it deletes it. */
class Manifest extends sdk.dynamic.Resource {}
