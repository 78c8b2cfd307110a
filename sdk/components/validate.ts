/** Checks what only a component sees: its own inputs and all names. The provider checks the values that reach a node. */
import { isIP } from "node:net";
import type * as pulumi from "@pulumi/pulumi";
import { controllerCount } from "../../provider/inputs/connection-schema";
import { hints } from "../../provider/inputs/hints";
import { maxUnavailable, NODE_FIELDS } from "../../provider/inputs/schema";
import {
    bool,
    type Fields,
    kindOf as typeOf,
    object,
    oneOf,
    quote,
    type Report,
    type Shape,
} from "../../provider/inputs/shape";
import { type Bag, bagOf, isBag, isMissing } from "../../provider/model/bag";
import type { NodeKind } from "../../provider/model/inputs";
import { whenKnown } from "../lift";
import { ProgramError } from "../program-error";
import { sdk } from "../program-sdk";

const passes: Shape = (value) => value;

/** The component needs the value while it declares its nodes. */
function plain(shape: Shape): Shape {
    return (value, at, report) => {
        if (!isPending(value)) return shape(value, at, report);
        report(at, "must be a plain value, not a Promise or an Output: await it first");
        return value;
    };
}

/** The provider checks the value once it is known. */
function unlessPending(shape: Shape): Shape {
    return (value, at, report) => (isPending(value) ? value : shape(value, at, report));
}

const callback: Shape = (value, at, report) => {
    if (typeof value !== "function") report(at, `must be a function, got ${typeOf(value)}`);
    return value;
};

/** `checksMinimum`: see `validMinimum`. */
function clusterSettings(checksMinimum: boolean): Shape {
    return (value, at, report) => {
        if (value instanceof Promise || !isBag(value)) return plain(object({}))(value, at, report);
        const limit = value["minControllers"];
        if (checksMinimum && !isMissing(limit)) unlessPending(controllerCount())(limit, `${at}.minControllers`, report);
        return value;
    };
}

/**
 * Drops an invalid `cluster.minControllers` with a warning. For a control plane with `onDestroy: "reset"`, whose nodes do not receive
 * the limit and cannot reject it: earlier releases deployed with any value.
 */
export function validMinimum(name: string, limit: pulumi.Input<number> | undefined): typeof limit {
    return whenKnown(limit, (known) => {
        const problems: string[] = [];
        if (!isMissing(known)) controllerCount()(known, "", (_, reason) => problems.push(reason));
        if (problems.length > 0)
            void sdk.log.warn(`${name}: \`cluster.minControllers\` is ignored: it ${problems.join("; ")}`);
        return problems.length === 0 ? known : undefined;
    }) as typeof limit;
}

const OF_THE_ENTRY = { name: "`nodeName`, or the key", key: "the key in `hosts`" };

/** Inputs that the component sets for its nodes, and what to use instead. Earlier releases ignored them silently. */
const IGNORED: Readonly<Record<NodeKind, Readonly<Record<"component" | "host", Bag>>>> = {
    controller: {
        component: { host: "`hosts`", onLastController: "`onDestroy`" },
        host: { cluster: "the component's `cluster`", onLastController: "`onDestroy`", ...OF_THE_ENTRY },
    },
    worker: { component: { host: "`hosts`" }, host: OF_THE_ENTRY },
};

function nodeFields(kind: NodeKind): Fields {
    const names = Object.keys(NODE_FIELDS[kind]).filter((name) => name !== "owner");
    return {
        ...Object.fromEntries(names.map((name) => [name, { shape: passes }])),
        ...(kind === "controller" && { allowSkippedRemoval: { shape: plain(bool) } }),
    };
}

const OWN_FIELDS: Readonly<Record<NodeKind, Fields>> = {
    controller: {
        onDestroy: { shape: plain(oneOf("fail", "reset")) },
        bootstrap: { shape: passes },
        kubeconfigFailover: { shape: unlessPending(bool) },
        kubeconfigTlsServerName: { shape: passes },
    },
    worker: {
        maxUnavailable: { shape: unlessPending(maxUnavailable) },
        cluster: { shape: passes, required: "is required, for example the `cluster` output of an MkeControlPlane" },
    },
};

/** Throws one error that names every invalid input, and warns about inputs that have no effect. */
export function validateComponent(kind: NodeKind, name: string, args: unknown): void {
    const problems: string[] = [];
    const report: Report = (property, reason) => problems.push(`\`${property || "args"}\` ${reason}`);
    const ignore: Report = (property, instead) =>
        void sdk.log.warn(`${name}: \`${property}\` is ignored; use ${instead}`);
    const given = isBag(args) ? args : {};
    const fields: Fields = {
        hosts: { shape: plain(hostsShape(kind, ignore)), required: "is required: a list of addresses, or a record" },
        machine: { shape: callback },
        strategy: { shape: plain(oneOf("replace-first", "in-place")) },
        ...nodeFields(kind),
        ...OWN_FIELDS[kind],
        ...(kind === "controller" && { cluster: { shape: clusterSettings(given["onDestroy"] !== "reset") } }),
    };
    plain(object(fields, hints))(args, "", report);
    if (kind === "worker" && given["strategy"] === "in-place")
        plain(passes)(given["maxUnavailable"], "maxUnavailable", report);
    requireNone(problems, name);
    reportIgnored(given, IGNORED[kind].component, "", ignore);
}

/** For the component of other languages. Its parts check their own inputs. */
export function validateCluster(name: string, args: unknown): void {
    const problems: string[] = [];
    const pools: Shape = (value, at, report) => {
        for (const [key, pool] of Object.entries(bagOf(value)))
            plain(withHostOptions)(pool, `${at}[${quote(key)}]`, report);
        return anObject(value, at, report);
    };
    const fields: Fields = {
        ...Object.fromEntries(["connection", "k0s", "upgrade"].map((shared) => [shared, { shape: passes }])),
        controlPlane: { shape: plain(withHostOptions), required: "is required" },
        pools: { shape: plain(pools) },
        exportKubeconfig: { shape: plain(bool) },
    };
    object(fields)(args, "", (property, reason) => problems.push(`\`${property}\` ${reason}`));
    requireNone(problems, name);
}

/** The options of a host that other languages express differently. */
function withHostOptions(group: unknown, at: string, report: Report): unknown {
    const known = (value: unknown): Bag => (isPending(value) ? {} : bagOf(value));
    for (const [key, host] of Object.entries(known(bagOf(group)["hosts"]))) {
        const { dependsOn = [], ignoreChanges = [] } = known(known(host)["opts"]);
        const opts = `${at}.hosts[${quote(key)}].opts`;
        if (![dependsOn].flat().every(isPending))
            report(`${opts}.dependsOn`, "must list outputs of resources, such as `attachment.id`");
        if (!Array.isArray(ignoreChanges) || ignoreChanges.some((path) => typeof path !== "string"))
            report(`${opts}.ignoreChanges`, "must be a plain list of input names");
    }
    return anObject(group, at, report);
}

function requireNone(problems: readonly string[], name: string): void {
    if (problems.length > 0)
        throw new ProgramError({ what: `invalid inputs of ${JSON.stringify(name)}: ${problems.join("; ")}` });
}

function hostsShape(kind: NodeKind, ignore: Report): Shape {
    const own = { opts: { shape: plain(anObject) }, name: { shape: passes }, key: { shape: passes } };
    const settings = object({ ...nodeFields(kind), ...own }, hints);
    const entry = (key: string, value: unknown, at: string, report: Report): void => {
        if (typeof value === "string" || isPending(value)) return;
        // A lookup that found nothing must not turn the key into the address, unless the key is one.
        const isAddress = isIP(key) !== 0 || key.includes(".");
        if (isMissing(value) && isAddress) return;
        if (!isBag(value)) return report(at, `must be an address or an object, got ${typeOf(value)}`);
        if ("host" in value && value["host"] === undefined && !isAddress)
            report(`${at}.host`, "is undefined; give an address, or omit it to use the key");
        settings(value, at, report);
        reportIgnored(
            { ...value, ...(value["name"] === key && { name: undefined }) },
            IGNORED[kind].host,
            `${at}.`,
            ignore,
        );
    };
    return (hosts, at, report) => {
        if (Array.isArray(hosts))
            Array.from(hosts, (host: unknown, index) => listEntry(host, `${at}[${index}]`, report));
        else if (isRecord(hosts))
            for (const [key, value] of Object.entries(hosts)) entry(key, value, `${at}[${quote(key)}]`, report);
        else
            report(
                at,
                `must be a list of addresses or a record, got ${isBag(hosts) ? "an instance of a class" : typeOf(hosts)}`,
            );
        return hosts;
    };
}

function listEntry(host: unknown, at: string, report: Report): void {
    if (typeof host === "string") return;
    const advice = isBag(host) ? "; for outputs and per-host settings, use a record: { key: host }" : "";
    report(at, `must be a string, got ${typeOf(host)}${advice}`);
}

function anObject(value: unknown, at: string, report: Report): unknown {
    return isBag(value) ? value : object({})(value, at, report);
}

function reportIgnored(given: Bag, ignored: Bag, at: string, ignore: Report): void {
    for (const [input, instead] of Object.entries(ignored))
        if (!isMissing(given[input])) ignore(at + input, String(instead));
}

/** A Map, a Set or an iterator has no properties, and would count as an empty record. */
function isRecord(value: unknown): value is Bag {
    return isBag(value) && Object.prototype.toString.call(value) === "[object Object]" && !(Symbol.iterator in value);
}

function isPending(value: unknown): boolean {
    return sdk.Output.isInstance(value) || (isBag(value) && typeof value["then"] === "function");
}
