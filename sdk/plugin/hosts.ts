/** Gives each host of a cluster the resource options of its node. */
import type * as pulumi from "@pulumi/pulumi";
import { isBag } from "../../provider/model/bag";
import { sdk } from "../program-sdk";
import { ignoredInput } from "./ignore-changes";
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

type Translated<Host> = Omit<Host, "opts"> & { opts?: pulumi.CustomResourceOptions };

export class HostOptions {
    /** The cluster's `ignoreChanges` paths that have matched no host so far. */
    readonly unmatched: Set<string>;

    /** `ignoreChanges` is the resource option of the whole cluster. Each node inherits the paths that apply to it. */
    constructor(private readonly ignoreChanges: readonly string[] = []) {
        this.unmatched = new Set(ignoreChanges);
    }

    /**
     * Converts each host's `opts` to Pulumi resource options. `group` is the property path of the control plane or the
     * pool in the cluster's inputs. Invalid values are left for the components to report.
     */
    translate<Host extends WithOptions>(
        hosts: Readonly<Record<string, Host>>,
        group: readonly string[],
    ): Record<string, Translated<Host>> {
        if (!isPlain(hosts)) return hosts as unknown as Record<string, Translated<Host>>;
        const entries = Object.entries(hosts).map(([key, host]) => {
            const isValid = isPlain(host) && isPlain(host.opts ?? {});
            return [key, isValid ? { ...host, opts: this.optionsOf(host.opts ?? {}, [...group, "hosts", key]) } : host];
        });
        return Object.fromEntries(entries) as Record<string, Translated<Host>>;
    }

    private optionsOf(
        { dependsOn, ignoreChanges = [], ...others }: NodeOptionsArgs,
        place: readonly string[],
    ): pulumi.CustomResourceOptions {
        const inherited = this.ignoreChanges.flatMap((path) => {
            const input = ignoredInput(path, place);
            if (input !== undefined) this.unmatched.delete(path);
            return input ?? [];
        });
        return {
            ...others,
            ignoreChanges: [...ignoreChanges, ...inherited],
            ...(dependsOn !== undefined && { dependsOn: resourceDependenciesOf(dependsOn) }),
        };
    }
}

function isPlain(value: unknown): boolean {
    return isBag(value) && !sdk.Output.isInstance(value);
}
