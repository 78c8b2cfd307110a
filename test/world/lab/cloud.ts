/** A fake cloud provider whose instances are lab machines. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before } from "mocha";
import { leftoversOn } from "./inspect";
import type { Lab } from "./lab";
import { bootMachine, c1, c2, c3, destroyMachine, type Machine, machineAt } from "./machines";

/** The n-th instance gets the address whose last byte is this number plus n. */
const ADDRESS_OFFSET = 30;
/** The machines whose addresses can be requested as fixed addresses. */
const FIXED_ADDRESS_MACHINES = [c1, c2, c3];

/**
 * Creates and destroys lab machines for the `Machine` resource in `test/world/support/machines.ts`, whose provider runs in
 * another process and calls this class over HTTP. The first instance at a fixed address is the existing lab machine. A
 * later instance at that address is a new machine, and requires that its predecessor was destroyed.
 */
export class LabCloud {
    /** The destroyed machines, each with the leftovers of k0s and pulumi-mke that were found on it. */
    readonly destroyed: { readonly machine: Machine; readonly leftovers: readonly string[] }[] = [];
    private readonly instances = new Map<string, Machine>();
    private instanceCount = 0;

    private readonly server = createServer((request, response) => {
        const [, action = "", argument = ""] = (request.url ?? "").split("/");
        response.setHeader("connection", "close");
        const done = action === "make" ? this.createInstance(argument) : this.destroyInstance(argument);
        done.then(
            (result) => response.end(JSON.stringify(result)),
            (error: unknown) => response.end(JSON.stringify({ refused: String(error) })),
        );
    });

    /** Adds hooks to the enclosing Mocha suite that start and stop the HTTP server. */
    constructor(private readonly lab: () => Lab) {
        before("starts the cloud", () => once(this.server.listen(0, "127.0.0.1"), "listening"));
        after("stops the cloud", () => {
            this.server.closeAllConnections();
            this.server.close();
        });
    }

    get url(): string {
        return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
    }

    /** The running instances, which are also the lab's controllers. The array changes as instances come and go. */
    get machines(): readonly Machine[] {
        return this.lab().controllers;
    }

    /** Creates an instance. An empty `address` allocates a new address. */
    private async createInstance(address: string): Promise<{ readonly id: string; readonly address: string }> {
        this.instanceCount += 1;
        const id = `i-${this.instanceCount}`;
        const machine = address === "" ? this.nextMachine() : machineWithAddress(address);
        if ([...this.instances.values()].includes(machine)) throw new Error(`${address} is in use`);
        const exists = this.machines.includes(machine);
        if (!exists) await bootMachine(machine);
        await this.lab().placeImage(machine);
        if (!exists) this.lab().controllers.push(machine);
        this.instances.set(id, machine);
        return { id, address: machine.address };
    }

    /** The first instance without a fixed address is the lab's existing first controller. */
    private nextMachine(): Machine {
        const next = machineAt(`m${this.instanceCount}`, ADDRESS_OFFSET + this.instanceCount);
        return this.instanceCount === 1 ? (this.lab().controllers[0] ?? next) : next;
    }

    private async destroyInstance(id: string): Promise<object> {
        const machine = this.instances.get(id);
        if (machine === undefined || !this.instances.delete(id)) throw new Error(`there is no instance ${id}`);
        this.lab().controllers.splice(this.lab().controllers.indexOf(machine), 1);
        this.destroyed.push({ machine, leftovers: await leftoversOn(machine) });
        await destroyMachine(machine);
        return {};
    }
}

function machineWithAddress(address: string): Machine {
    const machine = FIXED_ADDRESS_MACHINES.find((candidate) => candidate.address === address);
    if (machine === undefined) throw new Error(`no machine has the address ${address}`);
    return machine;
}
