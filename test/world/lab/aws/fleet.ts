/** Gives each of moto's instances a lab machine, which stops, starts and ends with it. */
import { link, mkdir } from "node:fs/promises";
import { join } from "node:path";
import { DEFAULT_MACHINE_SETUP, USE_LAB_DNS } from "../default-cluster";
import { leftoversOn } from "../inspect";
import { bootMachine, bootMachineAfter, destroyMachine, LAB_DIR, powerOff, runOn, writeFileCommand } from "../machines";
import type { Account, Instance } from "./account";

/** Creates the user of Ubuntu's images, who accepts the lab's key. */
export const ADD_UBUNTU_USER = [
    "useradd -m -s /bin/bash ubuntu",
    "echo 'ubuntu ALL=(ALL) NOPASSWD:ALL' > /etc/sudoers.d/ubuntu",
    "cp -r /root/.ssh /home/ubuntu/",
    "chown -R ubuntu /home/ubuntu/.ssh",
].join("; ");

/** What every AMI contains, besides the lab's Debian. */
export interface MachineImage {
    /** The path of the default cluster's image bundle. Without it, the machines keep the lab's CNI configuration. */
    readonly bundle: string | undefined;
    /** Shell commands that run before the boot. */
    readonly setup: string;
}

export class Fleet {
    /** By instance ID, the files and processes of k0s that an instance still had when it was terminated. */
    readonly leftovers = new Map<string, readonly string[]>();
    /** Such as "stopped i-1" and "started i-1", in order. */
    readonly powerEvents: string[] = [];
    private readonly known = new Map<string, Instance>();

    constructor(
        private readonly account: Account,
        private readonly image: MachineImage,
    ) {}

    async sync(): Promise<void> {
        const instances = await this.account.instances(["running", "stopping", "stopped"]);
        // Terminations come first, because a successor may have the same address.
        for (const instance of this.known.values())
            if (!instances.some(({ id }) => id === instance.id)) await this.terminate(instance);
        for (const instance of instances) {
            const known = this.known.get(instance.id);
            if (known === undefined) await this.launch(instance);
            else if (known.isRunning !== instance.isRunning) await this.switchPower(instance);
        }
    }

    private async switchPower(instance: Instance): Promise<void> {
        this.known.set(instance.id, instance);
        await (instance.isRunning ? bootMachine(instance) : powerOff(instance));
        this.powerEvents.push(`${instance.isRunning ? "started" : "stopped"} ${instance.id}`);
        console.log(`lab: ${this.powerEvents.at(-1)}`);
    }

    private async launch(instance: Instance): Promise<void> {
        this.known.set(instance.id, instance);
        const { bundle, setup } = this.image;
        if (bundle !== undefined) {
            const images = join(LAB_DIR, "hosts", instance.name, "data/images");
            await mkdir(images, { recursive: true });
            await link(bundle, join(images, "bundle.tar"));
        }
        const network = bundle === undefined ? USE_LAB_DNS : DEFAULT_MACHINE_SETUP;
        await bootMachineAfter([network, ADD_UBUNTU_USER, setup].join("; "), instance);
        console.log(`lab: launched ${instance.id} as ${instance.name}`);
        const userData = await this.account.userDataOf(instance);
        if (userData === "") return;
        // Like cloud-init, this runs the script once, as root, from a service.
        const start = "chmod 700 /root/user-data && systemd-run --unit=user-data --remain-after-exit /root/user-data";
        await runOn(instance, `${writeFileCommand("/root/user-data", userData)} && ${start}`);
    }

    private async terminate(instance: Instance): Promise<void> {
        const leftovers = await leftoversOn(instance);
        await destroyMachine(instance);
        this.known.delete(instance.id);
        this.leftovers.set(instance.id, leftovers);
        console.log(`lab: terminated ${instance.id}, which was ${instance.name}`);
    }
}
