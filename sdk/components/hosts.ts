import { isIP } from "node:net";
import type * as pulumi from "@pulumi/pulumi";
import { defined } from "../../provider/basics/defined";
import { normalAddress } from "../../provider/model/addresses";
import { ProgramError } from "../program-error";
import { sdk } from "../program-sdk";

/** What a host has otherwise than the others: inputs of its node, each in place of the component's, and resource options. */
export type HostArgs<Inputs> = Inputs & {
    /** Its address. Default: its key. */
    host?: pulumi.Input<string>;
    /** Resource options of its node, `aliases` of one that moves here for example. */
    opts?: pulumi.CustomResourceOptions;
};

/** Hosts of a component: addresses, or by a key of your own what each is. The node's resource is named `<component>-<key>`. */
export type Hosts<Inputs> = readonly string[] | Readonly<Record<string, pulumi.Input<string> | HostArgs<Inputs>>>;

/** Options for the resource of a machine, to be handed on as they are. */
export interface MachineOptions {
    parent: pulumi.Resource;
    /** What has to be there before the machine is touched. */
    dependsOn: pulumi.Resource[];
    /** True where the next machine gets the address of this one. */
    deleteBeforeReplace?: true;
}

/** What a node has to know of its machine. */
export interface Machine {
    /** Its address. Default: the host's. Error: no output of the machine, and no `triggers` either; in place: another one than the host's. */
    host?: pulumi.Input<string>;
    /** What changes with the machine, its id for example, so that the node leaves before it; in place of the component's `triggers`. */
    triggers?: pulumi.Input<readonly unknown[]>;
    /** What the node waits for besides. */
    dependsOn?: pulumi.CustomResourceOptions["dependsOn"];
}

/**
 * Creates the machine of a host. `name` is a resource name, `<component>-<key>`, and `key` is the host's key in `hosts`.
 *
 * **Warning: in-place updates of the machine bypass the node, and can hit all machines at once.** A new OpenStack image erases every
 * disk, etcd included; a new EC2 `instanceType` stops every instance. Add `replaceOnChanges` to `options` for inputs that erase the
 * disk and, on controllers, for inputs that restart the machine. See docs/guides/changing-machines.md.
 */
export type MakeMachine = (name: string, options: MachineOptions, key: string) => Machine;

/** A host with what is known of it in any case, and `name`, that of its node's resource. */
export type Place<Inputs> = HostArgs<Inputs> & {
    readonly key: string;
    readonly name: string;
    readonly host: pulumi.Input<string>;
};

export function placesIn<Inputs extends object>(component: string, hosts: Hosts<Inputs>): Place<Inputs>[] {
    const entries = isList(hosts) ? hosts.map((host) => [host, host] as const) : Object.entries(hosts);
    return entries.map(([key, given]) => {
        const own = isAddress(given) ? { host: given } : given;
        return { host: key, ...defined({ ...own }), key, name: `${component}-${key}` } as Place<Inputs>;
    });
}

/** The host with what its machine tells of itself, where the component makes it. */
export function withMachine<P extends Place<object>>(
    place: P,
    machine: MakeMachine | undefined,
    options: MachineOptions,
): P {
    if (machine === undefined) return place;
    const { host, triggers, dependsOn } = machine(place.name, options, place.key);
    if (triggers === undefined && (host === undefined || typeof host === "string")) throw unnoticed(place.name);
    return { ...place, ...defined({ host, triggers }), opts: sdk.mergeOptions(place.opts, defined({ dependsOn })) };
}

/** The host on its machine, which must have the address that the others were told before it was made. */
export function inItsPlace<P extends Place<object>>(place: P, made: P): P {
    if (made.host === place.host) return made;
    const host = sdk.all([place.host, made.host]).apply(([told, own]) => addressInPlace(place.name, told, own));
    return { ...made, host };
}

/** Where a name leads is not known here. Mocks of a test may answer no address. */
export function addressInPlace(name: string, told: string, own = told): string {
    const isDnsName = isIP(told) === 0 && told.includes(".");
    if (isDnsName || normalAddress(told) === normalAddress(own)) return own;
    throw new ProgramError({
        what: `the machine of the node ${JSON.stringify(name)} has the address ${own}, where \`hosts\` has ${told}`,
        advice: 'The strategy "in-place" needs the addresses in `hosts`: the other controllers have to know them before.',
    });
}

/** Pulumi would end such a machine under a node of which nothing changes. */
function unnoticed(name: string): ProgramError {
    return new ProgramError({
        what: `the node ${JSON.stringify(name)} would not leave before its machine is replaced`,
        advice: "Let `machine` return what changes with the instance: `triggers: [instance.id]`, or its address as `host`.",
    });
}

/** `Array.isArray` makes `any` of a read-only list. */
function isList<Inputs>(hosts: Hosts<Inputs>): hosts is readonly string[] {
    return Array.isArray(hosts);
}

function isAddress<Inputs>(given: pulumi.Input<string> | HostArgs<Inputs>): given is pulumi.Input<string> {
    return typeof given === "string" || sdk.Output.isInstance(given) || given instanceof Promise;
}
