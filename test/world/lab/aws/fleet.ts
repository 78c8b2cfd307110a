/** Gives each of moto's instances a lab machine, which is destroyed when the instance stops running. */
import { link, mkdir } from "node:fs/promises";
import { join } from "node:path";
import { DEFAULT_MACHINE_SETUP, USE_LAB_DNS } from "../default-cluster";
import { leftoversOn } from "../inspect";
import { bootMachineAfter, destroyMachine, LAB_DIR, runOn, writeFileCommand } from "../machines";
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
    private readonly known = new Map<string, Instance>();

    constructor(
        private readonly account: Account,
        private readonly image: MachineImage,
    ) {}

    async sync(): Promise<void> {
        const instances = await this.account.instances();
        // Terminations come first, because a successor may have the same address.
        for (const instance of this.known.values())
            if (!instances.some(({ id }) => id === instance.id)) await this.terminate(instance);
        for (const instance of instances) if (!this.known.has(instance.id)) await this.launch(instance);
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
