/**
 * Turns the `hosts` input of a component (a control plane or worker pool) into the arguments of its node resources.
 *
 * A "host" is an entry of `hosts`. Its "node" is the resource that installs k0s there. Its "machine" is the resource of
 * the server itself, such as an EC2 instance, which the user can create in the optional `machine` callback.
 */
import { isIP } from "node:net";
import type * as pulumi from "@pulumi/pulumi";
import { warn } from "../warn";
import { formatMessage } from "../../provider/basics/message";
import { omitUndefined } from "../../provider/basics/omit-undefined";
import { shortList } from "../../provider/basics/text";
import { normalizeAddress } from "../../provider/model/addresses";
import { isList } from "../../provider/model/raw-object";
import { declareMachineInputs } from "../intent";
import { ProgramError } from "../program-error";
import { sdk } from "../program-sdk";

/** Per-host settings: resource options, and node inputs that each replace the component's input of the same name. */
export type HostArgs<Inputs> = Inputs & {
    /** IP address or host name of the machine. Default: the host's key in `hosts`. */
    host?: pulumi.Input<string>;
    /** Resource options of the host's node, such as `aliases` when moving an existing node into the component. */
    opts?: pulumi.CustomResourceOptions;
};

/**
 * Hosts of a component: a list of addresses, or a record with keys of your choice. Each node resource is named
 * `<component>-<key>`.
 */
export type Hosts<Inputs> = readonly string[] | Readonly<Record<string, pulumi.Input<string> | HostArgs<Inputs>>>;

/** Resource options that the `machine` callback must pass to the machine's resource. */
export interface MachineOptions {
    parent: pulumi.Resource;
    /** Resources that must be ready before the machine is created or changed. */
    dependsOn: pulumi.Resource[];
    /** Set if the replacement machine reuses the address, so the old machine must be deleted first. */
    deleteBeforeReplace?: true;
}

/** Result of the `machine` callback, which ties a node to its machine. */
export interface Machine {
    /**
     * Address of the machine. Must be an output of the machine's resource unless `triggers` is set. With the strategy
     * `in-place`, it must match the address in `hosts`. Default: the address in `hosts`.
     */
    host?: pulumi.Input<string>;
    /**
     * Values that change when the machine is replaced, such as its ID, so that the node is removed before the machine
     * is deleted. Default: the component's `triggers`.
     */
    triggers?: pulumi.Input<readonly unknown[]>;
    /** Name of the Node, such as the private DNS name that AWS's cloud provider expects. Applies only to new nodes. Default: the host name. */
    nodeName?: pulumi.Input<string> | undefined;
    /** Address of the machine within the cluster. Applies only to new nodes. Default: detected. */
    privateAddress?: pulumi.Input<string> | undefined;
    /** Labels of the Node, in addition to the component's. Applies only to new nodes. Default: none. */
    labels?: pulumi.Input<Readonly<Record<string, pulumi.Input<string>>> | undefined>;
    /** Annotations of the Node, in addition to the component's. Applies only to new nodes. Default: none. */
    annotations?: pulumi.Input<Readonly<Record<string, pulumi.Input<string>>> | undefined>;
    /** Additional resources that the node depends on. Default: none. */
    dependsOn?: pulumi.CustomResourceOptions["dependsOn"];
}

/**
 * Creates the machine of a host. `name` is a resource name, `<component>-<key>`, and `key` is the host's key in `hosts`.
 *
 * In-place updates of the machines, such as a new EC2 `instanceType`, take turns but drain nothing. To replace the machine instead, add
 * `replaceOnChanges` to `options`. See docs/changing-nodes.md#changing-images-and-sizes.
 */
export type MakeMachine = (name: string, options: MachineOptions, key: string) => Machine;

/** A normalised entry of `hosts`: its settings, key and address, and the `name` of its node resource. */
export type NormalizedHost<Inputs> = HostArgs<Inputs> & {
    readonly key: string;
    readonly name: string;
    readonly host: pulumi.Input<string>;
};

export function normalizeHosts<Inputs extends object>(
    component: string,
    hosts: Hosts<Inputs>,
): NormalizedHost<Inputs>[] {
    const entries = isList(hosts) ? hosts.map((host) => [host, host] as const) : Object.entries(hosts);
    return entries.map(([key, entry]) => {
        const hostArgs = isAddress(entry) ? { host: entry } : entry;
        return {
            host: key,
            ...omitUndefined({ ...hostArgs }),
            key,
            name: `${component}-${key}`,
        } as NormalizedHost<Inputs>;
    });
}

/**
 * Calls the `machine` callback, if any, and merges the address, triggers and dependencies that it returns into the
 * entry.
 */
export function withMachine<P extends NormalizedHost<object>>(
    hostSpec: P,
    machine: MakeMachine | undefined,
    options: MachineOptions,
): P {
    if (machine === undefined) return hostSpec;
    const { host, triggers, dependsOn, nodeName, privateAddress, labels, annotations, ...extraFields } = machine(
        hostSpec.name,
        options,
        hostSpec.key,
    );
    const ignoredFields = Object.keys(extraFields);
    if (ignoredFields.length > 0) {
        const supportedFields = "host, triggers, dependsOn, nodeName, privateAddress, labels and annotations";
        void warn(
            formatMessage({
                what: `${hostSpec.name}: \`machine\` returned ${shortList(ignoredFields)}, which is ignored`,
                evidence: `only ${supportedFields} are used`,
            }),
            options.parent,
        );
    }
    // These inputs apply only to a new node. They are sent separately, because only the provider knows whether the node
    // is new.
    declareMachineInputs(
        options.parent,
        hostSpec.name,
        omitUndefined({ nodeName, privateAddress, labels, annotations }),
    );
    // A plain string is not an output of the machine, so without `triggers` no input ties the node to the machine.
    if (triggers === undefined && (host === undefined || typeof host === "string"))
        throw untrackedMachineError(hostSpec.name);
    return {
        ...hostSpec,
        ...omitUndefined({ host, triggers }),
        opts: sdk.mergeOptions(hostSpec.opts, omitUndefined({ dependsOn })),
    };
}

/**
 * Checks that the created machine has the address listed in `hosts`. The `in-place` strategy replaces each controller
 * at its existing address, and gives the listed addresses to the other controllers in advance.
 */
export function requireListedAddress<P extends NormalizedHost<object>>(hostSpec: P, specWithMachine: P): P {
    if (specWithMachine.host === hostSpec.host) return specWithMachine;
    const host = sdk
        .all([hostSpec.host, specWithMachine.host])
        .apply(([listedAddress, machineAddress]) =>
            requireMatchingAddress(hostSpec.name, listedAddress, machineAddress),
        );
    return { ...specWithMachine, host };
}

/**
 * Returns the machine's address, or throws if it differs from the listed one. A listed DNS name is accepted without
 * resolving it. Under Pulumi's mocks, the machine may have no address.
 */
export function requireMatchingAddress(name: string, listedAddress: string, machineAddress = listedAddress): string {
    const isDnsName = isIP(listedAddress) === 0 && listedAddress.includes(".");
    if (isDnsName || normalizeAddress(listedAddress) === normalizeAddress(machineAddress)) return machineAddress;
    throw new ProgramError({
        what: `the machine of the node ${JSON.stringify(name)} has the address ${machineAddress}, but \`hosts\` has ${listedAddress}`,
        advice: 'With the strategy "in-place", list the addresses of the machines in `hosts`: the other controllers need them in advance.',
    });
}

/**
 * The error for a node whose inputs do not depend on its machine. Pulumi would replace that machine without first
 * removing the node.
 */
function untrackedMachineError(name: string): ProgramError {
    return new ProgramError({
        what: `the node ${JSON.stringify(name)} would not be removed from the cluster before its machine is replaced`,
        advice: "Make `machine` return a value that changes with the instance: `triggers: [instance.id]`, or its address as `host`.",
    });
}

function isAddress<Inputs>(entry: pulumi.Input<string> | HostArgs<Inputs>): entry is pulumi.Input<string> {
    return typeof entry === "string" || sdk.Output.isInstance(entry) || entry instanceof Promise;
}
