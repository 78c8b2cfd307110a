/**
 * Starts a lab, and declares Mocha suites that run on it. A lab is a stack of the real Pulumi engine and a set of
 * machines: systemd-nspawn containers on this host that run real k0s. A machine is "blank" if it has no k0s installed.
 * All suites are skipped unless K0S_BINARY is the path of a k0s binary and the Pulumi CLI is installed.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, type Context, describe } from "mocha";
import type { Input } from "@pulumi/pulumi";
import type { UpOptions } from "@pulumi/pulumi/automation";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeWorkerNode, type MkeWorkerNodeArgs } from "pulumi-mke";
import { Engine, type EngineOptions, type UpSummary } from "../support/engine";
import { killProcess } from "../support/engine-processes";
import { findPulumi } from "../support/find-pulumi";
import { temporaryFolder } from "../support/server-process";
import { type Balancer, startBalancer } from "./balancer";
import { binaryIn, type K0sBinary } from "./from-blank";
import * as machines from "./machines";
import { c1, c2, c3, CONTROLLER_FLAGS, GATEWAY, type Machine, w1, WORKER_FLAGS } from "./machines";

/**
 * The nodes that the Pulumi program declares. The lab installs the first controller without Pulumi, so that controller
 * can be a member of the cluster without being listed.
 */
export interface DesiredNodes {
    readonly controllers: readonly Machine[];
    readonly workers?: readonly Machine[];
    /** Input overrides for all controllers. */
    readonly controllerInputs?: Partial<MkeControllerNodeArgs>;
    /** Returns input overrides for one controller. */
    readonly inputsFor?: (machine: Machine) => Partial<MkeControllerNodeArgs>;
    /** Input overrides for all workers. */
    readonly workerInputs?: Partial<MkeWorkerNodeArgs>;
}

export interface LabOptions {
    /** The machines that are or will become controllers. The cluster starts on the first machine. */
    readonly controllers: readonly Machine[];
    /**
     * Whether a load balancer on this host serves as `spec.api.externalAddress`. Without it, a node reaches the API
     * only through the controller that issued its join token. Default true.
     */
    readonly balancer?: boolean;
    /** Whether the API listens only on its own address, and not on loopback. Default false. */
    readonly onlyBindToAddress?: boolean;
    /** Installs the first controller in place of first-controller.sh; `false` leaves all machines blank. */
    readonly install?: false | typeof machines.startFirstController;
    /** `false` leaves the first controller without the image of the lab's pods. Default true. */
    readonly podImage?: boolean;
    /** Replaces the default engine options, which print the engine's output. */
    readonly engine?: EngineOptions;
}

export type RefreshOption = Pick<UpOptions, "refresh">;

/** A short timeout in seconds, so that tests do not wait long for a machine that is powered off. */
const TIMEOUTS = { connect: 15 };

export class Lab {
    private constructor(
        readonly engine: Engine,
        private readonly privateKey: string,
        private readonly balancers: readonly Balancer[],
        private readonly folder: string,
        /** The backends of the external address. A test that creates or destroys controllers must update this list. */
        readonly controllers: Machine[],
    ) {}

    static async start(cli: string, options: LabOptions = { controllers: [c1, c2, c3] }): Promise<Lab> {
        const { balancer = true, podImage = true, install = machines.startFirstController } = options;
        const controllers = [...options.controllers];
        const [first] = controllers;
        if (first === undefined) throw new Error("a lab needs a first controller");
        await machines.destroyLab();
        const folder = await mkdtemp(join(tmpdir(), "pulumi-mke-lab-"));
        await machines.buildImage(join(folder, "image.tar"));
        for (const machine of [...controllers, w1]) await machines.bootMachine(machine);
        if (podImage) await machines.placeImage(first, join(folder, "image.tar"));
        const balancedPorts = balancer ? [6443, 9443] : [];
        const balancers = await Promise.all(balancedPorts.map((port) => startApiBalancer(port, controllers)));
        if (install !== false) {
            const externalAddress = balancer ? GATEWAY : undefined;
            await install(first, { externalAddress, onlyBindToAddress: options.onlyBindToAddress });
            console.log(`lab: k0s ${(await machines.runOn(first, "k0s version")).trim()}`);
        }
        const show = (text: string): boolean => process.stdout.write(text);
        const engine = await Engine.start(cli, { name: "lab", ...(options.engine ?? { show }) });
        return new Lab(engine, await machines.labKey(), balancers, folder, controllers);
    }

    /** Runs `pulumi up` with a program that declares these nodes. */
    async up(nodes: DesiredNodes, options: RefreshOption = {}): Promise<UpSummary> {
        await this.placeImage(...nodes.controllers, ...(nodes.workers ?? []));
        return this.engine.up(async () => {
            const { controllers, workers } = this.resourcesOf(nodes);
            for (const { name, args } of controllers) new MkeControllerNode(name, args);
            for (const { name, args } of workers) new MkeWorkerNode(name, args);
        }, options);
    }

    /** Saves the program of `up` to disk, for Pulumi commands in `engine.shell`. */
    saveProgram(nodes: DesiredNodes): Promise<void> {
        return this.engine.saveProgram(`
            const { MkeControllerNode, MkeWorkerNode } = require("pulumi-mke");
            const { controllers, workers } = ${JSON.stringify(this.resourcesOf(nodes))};
            for (const { name, args } of controllers) new MkeControllerNode(name, args);
            for (const { name, args } of workers) new MkeWorkerNode(name, args);`);
    }

    /** Runs a Pulumi command such as `up` on the saved program, with its preview. Returns the exit status. */
    async pulumi(command: string): Promise<number> {
        console.log(`$ pulumi ${command}`);
        // The engine shows only stderr while a command runs.
        return (await this.engine.shell(`pulumi ${command} --yes --suppress-progress >&2`)).status;
    }

    /** Copies the image of the lab's pods to each of these machines that is blank. */
    async placeImage(...targets: readonly Machine[]): Promise<void> {
        for (const machine of targets) await machines.placeImage(machine, join(this.folder, "image.tar"));
    }

    /** Runs a `pulumi up` that must fail, and returns its error with whitespace collapsed. */
    async failingUp(nodes: DesiredNodes, options: RefreshOption = {}): Promise<string> {
        try {
            await this.up(nodes, options);
        } catch (error) {
            return String(error).replace(/\s+/g, " ");
        }
        throw new Error("pulumi up was expected to fail");
    }

    /** The engine's output since the lab started. */
    get output(): string {
        return this.engine.output.join("");
    }

    /** Returns what the engine printed while the action ran. */
    async outputDuring(action: () => Promise<unknown>): Promise<string> {
        const start = this.output.length;
        await action();
        return this.output.slice(start);
    }

    /** Kills the Pulumi CLI and the provider with SIGKILL. */
    killRun(): void {
        this.engine.processes().forEach(killProcess);
    }

    /** Returns the stack output `kubeconfig`. */
    async kubeconfig(): Promise<string> {
        return (await this.engine.outputs())["kubeconfig"]?.value as string;
    }

    async close(): Promise<void> {
        await this.engine.close();
        await Promise.all(this.balancers.map((balancer) => balancer.close()));
        await machines.destroyLab();
        await rm(this.folder, { recursive: true, force: true });
    }

    get connection(): { readonly user: string; readonly privateKey: string } {
        return { user: "root", privateKey: this.privateKey };
    }

    /**
     * Returns the inputs that all lab nodes share. `controllers` become `cluster.controllers`, through which the
     * provider queries and changes the cluster.
     */
    inputs(controllers: readonly { readonly address: Input<string> }[]): Omit<MkeWorkerNodeArgs, "host"> {
        const { connection } = this;
        return {
            connection,
            cluster: { controllers: controllers.map(({ address }) => ({ host: address, connection })) },
            preflight: machines.PREFLIGHT,
            timeouts: TIMEOUTS,
        };
    }

    private resourcesOf(nodes: DesiredNodes) {
        const { controllers, workers = [], controllerInputs = {}, inputsFor, workerInputs = {} } = nodes;
        const common = this.inputs(this.controllers);
        return {
            controllers: controllers.map((machine) => {
                const args = { ...common, host: machine.address, installFlags: CONTROLLER_FLAGS };
                return { name: machine.name, args: { ...args, ...controllerInputs, ...inputsFor?.(machine) } };
            }),
            workers: workers.map(({ name, address }) => {
                const args = { ...common, host: address, installFlags: WORKER_FLAGS, labels: { zone: "a" } };
                return { name, args: { ...args, ...workerInputs } };
            }),
        };
    }
}

/** Starts a load balancer for one port of the external address: 6443 (Kubernetes API) or 9443 (k0s's join API). */
function startApiBalancer(port: number, controllers: readonly Machine[]): Promise<Balancer> {
    return startBalancer({ host: GATEWAY, port }, () => controllers.map(({ address }) => ({ host: address, port })));
}

/** Returns the k0s binary that the lab was started with. */
export function k0sUnderTest(): K0sBinary {
    return binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set");
}

/** Returns the binary that K0S_UPGRADE_BINARY names, or skips the test. */
export function k0sUpgradeOrSkip(test: Context): K0sBinary {
    return binaryIn("K0S_UPGRADE_BINARY") ?? test.skip();
}

/** Creates a temporary folder that is deleted after the enclosing suite, and returns its path. */
export function folderOfSuite(name: string): string {
    const folder = temporaryFolder(name);
    after(() => folder.remove());
    return folder.path;
}

const pulumi = process.env["K0S_BINARY"] === undefined ? undefined : findPulumi();
let sharedLab: Promise<Lab> | undefined;
/** The number of suites on the shared lab that have not finished. */
let sharedSuites = 0;

/**
 * Declares a suite on the shared lab (c1, c2, c3 and w1), which starts before the first such suite and is destroyed
 * after the last. Each suite inherits the cluster and the stack that the previous suite left.
 */
export function describeOnLab(title: string, tests: (lab: () => Lab) => void): void {
    if (pulumi === undefined) return;
    sharedSuites += 1;
    describeWithLifecycle(title, tests, {
        start: () => (sharedLab ??= startOrCleanUp(pulumi)),
        stop: async () => {
            sharedSuites -= 1;
            if (sharedSuites === 0) await closeSharedLab();
        },
    });
}

/** Declares a suite with its own lab. The shared lab is destroyed first, because both use the same machine names. */
export function describeOnOwnLab(title: string, options: LabOptions, tests: (lab: () => Lab) => void): void {
    if (pulumi === undefined) return;
    describeWithLifecycle(title, tests, {
        start: async () => {
            await closeSharedLab();
            return startOrCleanUp(pulumi, options);
        },
        stop: (lab) => lab.close(),
    });
}

/** Declares a suite with its own lab, in which all machines are blank and there is no external address. */
export function describeOnBlankLab(title: string, controllers: readonly Machine[], tests: (lab: () => Lab) => void) {
    describeOnOwnLab(title, { controllers, install: false, balancer: false }, tests);
}

/** Declares a suite that boots its own machines and starts its own engine, with the Pulumi CLI at the given path. */
export function describeWithoutLab(title: string, tests: (cli: string) => void): void {
    if (pulumi === undefined) return;
    describe(title, function () {
        this.timeout("30m");
        this.bail(true);
        before("destroys earlier machines", machines.destroyLab);
        tests(pulumi);
        after("destroys the machines", machines.destroyLab);
    });
}

interface LabLifecycle {
    readonly start: () => Promise<Lab>;
    readonly stop: (lab: Lab) => Promise<void>;
}

function describeWithLifecycle(title: string, tests: (lab: () => Lab) => void, { start, stop }: LabLifecycle): void {
    describe(title, function () {
        this.timeout("30m");
        this.bail(true);
        let lab: Lab | undefined;

        before("starts the lab", async () => {
            lab = await start();
        });
        after("destroys the lab", async () => {
            if (lab !== undefined) await stop(lab);
        });
        tests(() => lab ?? assert.fail("the lab has not started"));
    });
}

async function startOrCleanUp(cli: string, options?: LabOptions): Promise<Lab> {
    try {
        return await Lab.start(cli, options);
    } catch (error) {
        sharedLab = undefined;
        await machines.destroyLab();
        throw error;
    }
}

async function closeSharedLab(): Promise<void> {
    const lab = await sharedLab;
    sharedLab = undefined;
    await lab?.close();
}

// After a failure, Mocha skips the remaining suites, so the last suite cannot destroy the shared lab.
after(async function () {
    this.timeout("2m");
    await closeSharedLab();
});
