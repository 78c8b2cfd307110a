/** Programs in other languages pass a node's resource options as ordinary inputs. This module converts them. */
import type * as pulumi from "@pulumi/pulumi";
import { isObject } from "../../provider/model/raw-object";
import { sdk } from "../program-sdk";
import { toNodeIgnorePath } from "./ignore-changes";
import { resourceDependenciesOf } from "./options";

/** Resource options of one node. */
interface NodeOptionsArgs {
    /** Former URNs of the node, after its key or its pool was renamed. Default: none. */
    aliases?: string[];
    /**
     * Outputs of the resources that the node depends on, such as the IDs of its target attachments. Unlike `triggers`, a change does
     * not replace the node. Default: none.
     */
    dependsOn?: pulumi.Input<pulumi.Input<string>[]>;
    /** Inputs of the node that keep their stored values, in camel case, such as `triggers`. Default: none. */
    ignoreChanges?: string[];
}

export interface WithOptions {
    /** Resource options of this node. Default: none. */
    opts?: NodeOptionsArgs;
}

type TranslatedHost<Host> = Omit<Host, "opts"> & { opts?: pulumi.CustomResourceOptions };

export class HostOptionsTranslator {
    /** The cluster's `ignoreChanges` paths that have matched no host so far. */
    readonly unmatchedPaths: Set<string>;

    /** `ignoreChanges` is the resource option of the whole cluster. Each node inherits the paths that apply to it. */
    constructor(private readonly ignoreChanges: readonly string[] = []) {
        this.unmatchedPaths = new Set(ignoreChanges);
    }

    /**
     * Converts each host's `opts` to Pulumi resource options. `groupPath` is the property path of the control plane or
     * the pool in the cluster's inputs. Invalid values are left for the components to report.
     */
    translate<Host extends WithOptions>(
        hosts: Readonly<Record<string, Host>>,
        groupPath: readonly string[],
    ): Record<string, TranslatedHost<Host>> {
        if (!isPlainObject(hosts)) return hosts as unknown as Record<string, TranslatedHost<Host>>;
        const entries = Object.entries(hosts).map(([key, host]) => {
            const isValid = isPlainObject(host) && isPlainObject(host.opts ?? {});
            return [
                key,
                isValid
                    ? { ...host, opts: this.toResourceOptions(host.opts ?? {}, [...groupPath, "hosts", key]) }
                    : host,
            ];
        });
        return Object.fromEntries(entries) as Record<string, TranslatedHost<Host>>;
    }

    private toResourceOptions(
        { dependsOn, ignoreChanges = [], ...otherOptions }: NodeOptionsArgs,
        hostPath: readonly string[],
    ): pulumi.CustomResourceOptions {
        const inheritedPaths = this.ignoreChanges.flatMap((path) => {
            const input = toNodeIgnorePath(path, hostPath);
            if (input !== undefined) this.unmatchedPaths.delete(path);
            return input ?? [];
        });
        return {
            ...otherOptions,
            ignoreChanges: [...ignoreChanges, ...inheritedPaths],
            ...(dependsOn !== undefined && { dependsOn: resourceDependenciesOf(dependsOn) }),
        };
    }
}

function isPlainObject(value: unknown): boolean {
    return isObject(value) && !sdk.Output.isInstance(value);
}
