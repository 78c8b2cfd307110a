/** Starts real dynamic-provider processes, so that tests can run several Pulumi updates against one cluster. */
import { createServer, type AddressInfo, type Server } from "node:net";
import { join } from "node:path";
import type { DEFAULT_TIMING } from "../../../provider/lock/timing";
import type { RawObject } from "../../../provider/model/raw-object";
import { DynamicProvider, type Properties } from "../../world/support/dynamic-provider";
import { root } from "../../world/support/root";

/** Lock durations that replace the defaults, which are too long for tests. */
export interface LockDurations {
    /** The Lease duration in seconds: normally, and during a join or leave. */
    readonly leaseSeconds: number;
    readonly joinLeaseSeconds: number;
}

/**
 * Each process stands for a separate `pulumi up` and shares only the cluster with the others. The processes connect to
 * a stub engine that stays alive, and use short lock durations.
 */
export class ProviderProcesses {
    private readonly processes: DynamicProvider[] = [];

    private constructor(
        private readonly engine: Server,
        private readonly locks: LockDurations,
    ) {}

    static async start(locks: LockDurations): Promise<ProviderProcesses> {
        // The stub engine rejects log calls, so the providers fall back to standard output.
        const engine = createServer((socket) => socket.on("error", () => undefined).on("data", () => socket.destroy()));
        await new Promise<void>((resolve) => engine.listen(0, "127.0.0.1", resolve));
        return new ProviderProcesses(engine, locks);
    }

    async spawn(): Promise<ProviderProcess> {
        const { port } = this.engine.address() as AddressInfo;
        const provider = await DynamicProvider.start(root, `127.0.0.1:${port}`);
        this.processes.push(provider);
        return new ProviderProcess(provider, this.locks);
    }

    async stop(): Promise<void> {
        await Promise.all(this.processes.splice(0).map((provider) => provider.stop()));
        await new Promise((resolve) => this.engine.close(resolve));
    }
}

export class ProviderProcess {
    constructor(
        readonly provider: DynamicProvider,
        private readonly locks: LockDurations,
    ) {}

    /** The lines that the process has logged. */
    get output(): readonly string[] {
        return this.provider.output;
    }

    async create(kind: "controller" | "worker", args: RawObject): Promise<{ id: string; properties: Properties }> {
        const { inputs, failures } = await this.provider.check({}, { ...args, __provider: this.providerSource(kind) });
        if (failures.length > 0) throw new Error(failures.join("; "));
        return this.provider.create(inputs);
    }

    /** Deletes a resource. `properties` may come from any of the processes. */
    delete(kind: "controller" | "worker", id: string, properties: Properties): Promise<void> {
        return this.provider.delete(id, { ...properties, __provider: this.providerSource(kind) });
    }

    /** Returns the serialized provider for the state: the real provider with shorter lock durations. */
    private providerSource(kind: "controller" | "worker"): string {
        const { leaseSeconds, joinLeaseSeconds } = this.locks;
        const file = (path: string): string => JSON.stringify(join(root, "dist/provider", path));
        const lock: Partial<typeof DEFAULT_TIMING> = {
            durationSeconds: leaseSeconds,
            renewIntervalMs: leaseSeconds * 300,
            retryIntervalMs: 100,
            pollIntervalMs: 100,
            expiryMarginMs: leaseSeconds * 200,
        };
        const leaseDurations: Partial<Record<keyof typeof import("../../../provider/stages/timing"), number>> = {
            SHORT_LEASE_SECONDS: leaseSeconds,
            LONG_LEASE_SECONDS: joinLeaseSeconds,
        };
        return `exports.handler = () => {
            Object.assign(require(${file("lock/timing")}).DEFAULT_TIMING, ${JSON.stringify(lock)});
            Object.assign(require(${file("stages/timing")}), ${JSON.stringify(leaseDurations)});
            return require("pulumi-mke/provider").${kind};
        };`;
    }
}
