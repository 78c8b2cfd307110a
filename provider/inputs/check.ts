import { normalAddress } from "../model/addresses";
import { messageOf } from "../basics/errors";
import { defined } from "../basics/defined";
import type { GivenInputs, NodeInputs, NodeKind } from "../model/inputs";
import { withLogins, withoutRepeatedLogins } from "./controllers";
import { checkFileEntries } from "./host-files";
import { isEncrypted, privateKey as keyText } from "./key-text";
import { k0sConfiguration } from "./k0s-configuration";
import { checkAlias } from "./open-ssh";
import { NODE_FIELDS, NODE_SHAPES } from "./schema";
import { type Problem, type Report, type Shape, silent } from "./shape";
import { type Bag, bagOf, holdsUnknown, isBag, UNKNOWN } from "../model/bag";
import { STORED_LIMIT } from "../model/cascade";
import { lifecycleIn } from "../model/intent";
import { STORED_MANIFEST } from "../model/manifest";
import { incompleteVersion } from "../model/k0s-version";

export interface CheckResult {
    /** The inputs with all defaults applied. Values that are unknown in a preview are unchanged. */
    readonly inputs: Bag;
    readonly failures: readonly Problem[];
}

/**
 * Validates a node's inputs and applies the defaults. It does no I/O and never throws. Its result must itself be valid
 * input, because Pulumi passes old inputs back under `ignoreChanges`. Failures never quote a value that may be secret.
 */
export function check(kind: NodeKind, news: Bag): CheckResult {
    const {
        __provider: _,
        intent,
        [STORED_MANIFEST]: _manifest,
        [STORED_LIMIT]: _limit,
        lifecycle: declared,
        ...given
    } = news;
    const lifecycle = declared === undefined ? undefined : lifecycleIn(declared);
    const { manifest, cascadeLimit } = bagOf(intent);
    const { inputs, failures } = checkedBy(NODE_SHAPES[kind], given, checkCombinations);
    const cluster = withoutRepeatedLogins(inputs["cluster"]);
    return {
        inputs: {
            ...inputs,
            ...defined({ cluster, lifecycle, [STORED_MANIFEST]: manifest, [STORED_LIMIT]: cascadeLimit }),
        },
        failures,
    };
}

/**
 * Validates `given` against any shape (a validator from shape.ts). `checkAcrossFields` checks the rules that involve
 * several fields; by default, those of the SSH connections.
 */
export function checkedBy(
    shape: Shape,
    given: Bag,
    checkAcrossFields: (inputs: Bag, report: Report) => void = logins,
): CheckResult {
    const failures: Problem[] = [];
    const report: Report = (property, reason) => failures.push({ property, reason });
    try {
        const inputs = shape(withoutRepeatedHosts(given), "", report) as Bag;
        checkAcrossFields(inputs, report);
        return { inputs, failures: failures.filter((failure) => !isDuplicateFailure(failure, failures)) };
    } catch (error) {
        report("", `cannot be validated because of a bug in pulumi-mke: ${messageOf(error)}`);
        return { inputs: given, failures };
    }
}

/**
 * Drops `connection.host` if it equals the `host` beside it, so that a program can reuse a connection object of
 * `@pulumi/command`.
 */
function withoutRepeatedHosts(given: Bag): Bag {
    const cluster = bagOf(given["cluster"]);
    const { controllers } = cluster;
    if (!Array.isArray(controllers)) return withoutRepeatedHost(given);
    const listed = controllers.map((one: unknown) => (isBag(one) ? withoutRepeatedHost(one) : one));
    return {
        ...withoutRepeatedHost(given),
        cluster: { ...cluster, ...sharedConnectionWithoutHost(cluster, listed), controllers: listed },
    };
}

/** Drops `host` from `cluster.connection` if it is the address of any listed controller. */
function sharedConnectionWithoutHost({ connection }: Bag, controllers: readonly unknown[]): Bag {
    const hosts = controllers.map((one) => (isBag(one) ? one["host"] : one));
    const logins = hosts.map((host) => withoutRepeatedHost({ host, connection })["connection"]);
    return defined({ connection: logins.find((login) => login !== connection) ?? connection });
}

function withoutRepeatedHost(bag: Bag): Bag {
    const { host, connection } = bag;
    if (!isBag(connection) || !("host" in connection)) return bag;
    const { host: repeated, ...login } = connection;
    const isKnown = host !== UNKNOWN && repeated !== UNKNOWN;
    const isOther = typeof host !== "string" || typeof repeated !== "string" || !isSameHost(host, repeated);
    return isKnown && isOther ? bag : { ...bag, connection: login };
}

function isSameHost(one: string, other: string): boolean {
    return normalAddress(one) === normalAddress(other);
}

/** The controllers usually share the node's connection. An error in it is reported once, not again under `cluster`. */
function isDuplicateFailure({ property, reason }: Problem, failures: readonly Problem[]): boolean {
    const original = property.replace(/^cluster\.(controllers\[\d+\]\.)?/, "");
    return original !== property && failures.some((other) => other.property === original && other.reason === reason);
}

/**
 * Applies the current defaults, without validation, to inputs that an older release or an interrupted operation stored.
 * Fields that are not inputs are dropped.
 */
export function completeInputs(kind: NodeKind, stored: Bag): NodeInputs {
    const inputs = Object.fromEntries(Object.keys(NODE_FIELDS[kind]).map((name) => [name, stored[name]]));
    return withLogins(NODE_SHAPES[kind](inputs, "", silent) as GivenInputs);
}

function checkCombinations(inputs: Bag, report: Report): void {
    logins(inputs, report);
    k0sSource(bagOf(inputs["k0s"]), report);
    upgradeVersion(inputs, report);
    backupDestination(bagOf(inputs["backup"]), report);
    registryLogin(bagOf(inputs["registry"]), report);
    drainTimes(bagOf(inputs["drain"]), report);
    directories(inputs, report);
    controllerLimits(bagOf(inputs["cluster"]), report);
    withoutKubelet(inputs, report);
    uniqueTaints(inputs, report);
    cgroups(inputs, report);
    checkFileEntries(inputs, report);
    k0sConfiguration(inputs["k0sConfig"], report);
}

function upgradeVersion({ upgrade, k0s }: Bag, report: Report): void {
    if (upgrade !== "in-place" || k0s === UNKNOWN) return;
    const { version } = bagOf(k0s);
    const problem = version === undefined ? 'is required with upgrade: "in-place"' : incompleteVersion(version);
    if (problem !== undefined) report("k0s.version", problem);
}

function logins(inputs: Bag, report: Report): void {
    login(inputs["connection"], "connection", report);
    checkAlias(inputs["host"], inputs["connection"], "host", report);
    const { connection, controllers } = bagOf(inputs["cluster"]);
    login(connection, "cluster.connection", report);
    if (!Array.isArray(controllers)) return;
    controllers.forEach((controller, i) => {
        const at = `cluster.controllers[${i}]`;
        const { host = controller as unknown, connection: own } = bagOf(controller);
        login(own, `${at}.connection`, report);
        checkAlias(host, own ?? connection, isBag(controller) ? `${at}.host` : at, report);
    });
}

function login(value: unknown, at: string, report: Report): void {
    const { privateKey, privateKeyPassword, proxy } = bagOf(value);
    if (proxy !== undefined) login(proxy, `${at}.proxy`, report);
    checkAlias(bagOf(proxy)["host"], undefined, `${at}.proxy.host`, report);
    if (privateKey === undefined && privateKeyPassword !== undefined) {
        report(`${at}.privateKeyPassword`, "requires privateKey");
    }
    const isKey = typeof privateKey === "string" && privateKey !== UNKNOWN && keyText(privateKey) === undefined;
    if (isKey && privateKeyPassword !== UNKNOWN) keyContent(privateKey, privateKeyPassword, `${at}.privateKey`, report);
}

/** Loaded lazily, so that a program without private keys does not wait for ssh2 to load. */
const keyReader = () => require("../adapters/ssh/private-key") as typeof import("../adapters/ssh/private-key");

function keyContent(key: string, passphrase: unknown, at: string, report: Report): void {
    const isText = typeof passphrase === "string";
    if (passphrase !== undefined && !isText) return;
    if (!isText && isEncrypted(key)) return report(at, "is encrypted: set privateKeyPassword, or use an agent");
    const read = keyReader().readPrivateKey(key, isText ? passphrase : undefined);
    if ("unusable" in read) report(at, read.unusable);
}

function k0sSource({ downloadUrl, localPath, ociArtifact, sha256 }: Bag, report: Report): void {
    if (downloadUrl !== undefined && localPath !== undefined) {
        report("k0s.localPath", "cannot be combined with k0s.downloadUrl");
    }
    if (ociArtifact !== undefined && (downloadUrl !== undefined || localPath !== undefined)) {
        report("k0s.ociArtifact", "cannot be combined with k0s.downloadUrl or k0s.localPath");
    }
    if (sha256 !== undefined && downloadUrl === undefined && localPath === undefined) {
        report("k0s.sha256", "requires k0s.downloadUrl or k0s.localPath");
    }
    if (typeof downloadUrl === "string" && /^http:/i.test(downloadUrl) && sha256 === undefined) {
        report("k0s.downloadUrl", "needs k0s.sha256, because http:// downloads can be tampered with");
    }
}

/** A backup contains the cluster's private keys, so an unencrypted local copy requires an opt-in (safety.md 23). */
function backupDestination({ skip, directory, passphrase, unencrypted }: Bag, report: Report): void {
    if (directory === undefined) {
        if (passphrase !== undefined) report("backup.passphrase", "requires backup.directory");
        if (unencrypted === true) report("backup.unencrypted", "requires backup.directory");
        return;
    }
    if (skip === true) report("backup.directory", "cannot be combined with backup.skip: true");
    if (passphrase === undefined && unencrypted === false) {
        report(
            "backup.directory",
            "needs backup.passphrase, or backup.unencrypted: true to store the cluster's private keys unencrypted",
        );
    }
    if (passphrase !== undefined && unencrypted === true) {
        report("backup.unencrypted", "contradicts backup.passphrase");
    }
}

function registryLogin({ username, password }: Bag, report: Report): void {
    if ((username === undefined) === (password === undefined)) return;
    report("registry", "needs username and password, or neither");
}

function drainTimes({ deleteBlockedPodsAfter: after, timeout }: Bag, report: Report): void {
    if (typeof after === "number" && typeof timeout === "number" && after >= timeout)
        report("drain.deleteBlockedPodsAfter", "must be less than drain.timeout");
}

function directories(inputs: Bag, report: Report): void {
    const { dataDir, kubeletRootDir } = inputs;
    const { installPath } = bagOf(inputs["k0s"]);
    if (isInside(installPath, dataDir)) report("k0s.installPath", "must not be inside dataDir, which a reset erases");
    if (isInside(dataDir, kubeletRootDir)) report("kubeletRootDir", "must not contain dataDir");
}

/** False while the path is unknown in a preview. */
function isInside(path: unknown, directory: unknown): boolean {
    if (typeof path !== "string" || typeof directory !== "string" || path === UNKNOWN) return false;
    return path === directory || path.startsWith(`${directory}/`);
}

function controllerLimits({ minControllers, maxControllers }: Bag, report: Report): void {
    if (typeof minControllers !== "number" || typeof maxControllers !== "number") return;
    if (minControllers > maxControllers) report("cluster.minControllers", "must not be above cluster.maxControllers");
}

/** A controller without a kubelet has no Node. */
function withoutKubelet({ role, labels, taints, startupTaints, kubeletRootDir }: Bag, report: Report): void {
    if (role !== "controller") return;
    const reason = 'has no effect on the role "controller", which has no Node';
    if (Object.keys(bagOf(labels)).length > 0) report("labels", reason);
    if (Array.isArray(taints) && taints.length > 0) report("taints", reason);
    if (Array.isArray(startupTaints) && startupTaints.length > 0) report("startupTaints", reason);
    if (kubeletRootDir !== undefined) report("kubeletRootDir", reason);
}

/** Kubernetes allows a Node only one taint with a given key and effect. */
function uniqueTaints(inputs: Bag, report: Report): void {
    const seen = new Set<string>();
    for (const input of ["taints", "startupTaints"]) {
        const taints = inputs[input];
        if (!Array.isArray(taints)) continue;
        taints.forEach((taint: unknown, i) => {
            if (typeof taint !== "string" || taint === UNKNOWN) return;
            const identity = taint.replace(/=[^:]*/, "");
            if (seen.has(identity)) report(`${input}[${i}]`, "has the same key and effect as another taint");
            seen.add(identity);
        });
    }
}

function cgroups({ role, preflight, installFlags }: Bag, report: Report): void {
    if (role === "controller" || bagOf(preflight)["cgroupV2"] !== false || holdsUnknown(installFlags)) return;
    const flags: readonly unknown[] = Array.isArray(installFlags) ? installFlags : [];
    const ignoring = /^--ignore-pre-flight-checks(=true)?$/;
    if (flags.some((flag) => typeof flag === "string" && ignoring.test(flag))) return;
    report(
        "preflight.cgroupV2",
        "can be false only with --ignore-pre-flight-checks among installFlags: k0s checks it too",
    );
}
