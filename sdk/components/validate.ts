/**
 * Validates a component's own inputs. For inputs that it passes on to its nodes, only the names are validated here; the
 * provider's `check` validates their values. A `Shape` is a function that validates one value.
 */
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

const acceptAny: Shape = (value) => value;

/** Rejects a Promise or an Output, for a value that the component needs while it declares its nodes. */
function plain(shape: Shape): Shape {
    return (value, at, report) => {
        if (!isPending(value)) return shape(value, at, report);
        report(at, "must be a plain value, not a Promise or an Output: await it first");
        return value;
    };
}

/** Skips a Promise or an Output. The provider validates the value once it has resolved. */
function unlessPending(shape: Shape): Shape {
    return (value, at, report) => (isPending(value) ? value : shape(value, at, report));
}

const callback: Shape = (value, at, report) => {
    if (typeof value !== "function") report(at, `must be a function, got ${typeOf(value)}`);
    return value;
};

/** Validates `cluster`. If `checksMinimum` is false, `minControllers` is left to `validMinimum`, which only warns. */
function clusterSettings(checksMinimum: boolean): Shape {
    return (value, at, report) => {
        if (value instanceof Promise || !isBag(value)) return plain(object({}))(value, at, report);
        const limit = value["minControllers"];
        if (checksMinimum && !isMissing(limit)) unlessPending(controllerCount())(limit, `${at}.minControllers`, report);
        return value;
    };
}

/**
 * Drops an invalid `cluster.minControllers` with a warning. Used for a control plane with `onDestroy: "reset"`, whose
 * nodes do not receive the limit and so cannot validate it. Earlier releases accepted any value there, so an error
 * would break existing programs.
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

/** Fields that have no effect in an entry of `hosts`, and what to use instead. */
const IGNORED_ENTRY_FIELDS = { name: "`nodeName`, or the key", key: "the key in `hosts`" };

/** Inputs that the component sets for its nodes, and what to use instead. Earlier releases ignored them silently. */
const IGNORED: Readonly<Record<NodeKind, Readonly<Record<"component" | "host", Bag>>>> = {
    controller: {
        component: { host: "`hosts`", onLastController: "`onDestroy`" },
        host: { cluster: "the component's `cluster`", onLastController: "`onDestroy`", ...IGNORED_ENTRY_FIELDS },
    },
    worker: { component: { host: "`hosts`" }, host: IGNORED_ENTRY_FIELDS },
};

function nodeFields(kind: NodeKind): Fields {
    const names = Object.keys(NODE_FIELDS[kind]).filter((name) => name !== "owner");
    return {
        ...Object.fromEntries(names.map((name) => [name, { shape: acceptAny }])),
        ...(kind === "controller" && { allowSkippedRemoval: { shape: plain(bool) } }),
    };
}

const OWN_FIELDS: Readonly<Record<NodeKind, Fields>> = {
    controller: {
        onDestroy: { shape: plain(oneOf("fail", "reset")) },
        bootstrap: { shape: acceptAny },
        kubeconfigFailover: { shape: unlessPending(bool) },
        kubeconfigTlsServerName: { shape: acceptAny },
    },
    worker: {
        maxUnavailable: { shape: unlessPending(maxUnavailable) },
        cluster: { shape: acceptAny, required: "is required, for example the `cluster` output of an MkeControlPlane" },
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
        plain(acceptAny)(given["maxUnavailable"], "maxUnavailable", report);
    throwIfInvalid(problems, name);
    reportIgnored(given, IGNORED[kind].component, "", ignore);
}

/** Validates the inputs of `Cluster`, the multi-language component. Its control plane and pools validate their own. */
export function validateCluster(name: string, args: unknown): void {
    const problems: string[] = [];
    const pools: Shape = (value, at, report) => {
        for (const [key, pool] of Object.entries(bagOf(value)))
            plain(withHostOptions)(pool, `${at}[${quote(key)}]`, report);
        return anObject(value, at, report);
    };
    const fields: Fields = {
        ...Object.fromEntries(["connection", "k0s", "upgrade"].map((shared) => [shared, { shape: acceptAny }])),
        controlPlane: { shape: plain(withHostOptions), required: "is required" },
        pools: { shape: plain(pools) },
        exportKubeconfig: { shape: plain(bool) },
    };
    object(fields)(args, "", (property, reason) => problems.push(`\`${property}\` ${reason}`));
    throwIfInvalid(problems, name);
}

/** Validates each host's `dependsOn` and `ignoreChanges`, which other languages pass as ordinary inputs. */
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

function throwIfInvalid(problems: readonly string[], name: string): void {
    if (problems.length > 0)
        throw new ProgramError({ what: `invalid inputs of ${JSON.stringify(name)}: ${problems.join("; ")}` });
}

function hostsShape(kind: NodeKind, ignore: Report): Shape {
    const own = { opts: { shape: plain(anObject) }, name: { shape: acceptAny }, key: { shape: acceptAny } };
    const settings = object({ ...nodeFields(kind), ...own }, hints);
    const entry = (key: string, value: unknown, at: string, report: Report): void => {
        if (typeof value === "string" || isPending(value)) return;
        // The address defaults to the key. But `{ c1: undefined }` is probably a failed lookup, so an undefined value
        // is accepted only if the key looks like an address.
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

/** Rejects Maps, Sets and iterators, which have no enumerable properties and would pass as empty records. */
function isRecord(value: unknown): value is Bag {
    return isBag(value) && Object.prototype.toString.call(value) === "[object Object]" && !(Symbol.iterator in value);
}

function isPending(value: unknown): boolean {
    return sdk.Output.isInstance(value) || (isBag(value) && typeof value["then"] === "function");
}
