/** Faults that several modes cause and later repair. Each function returns the repair. */
import { RESOURCES, type SimHost, type Simulation } from "../../sim";

export type Repair = () => void;

export function cutPower(host: SimHost): Repair {
    host.powerOff();
    return () => host.powerOn();
}

/** The join fails after files were copied to the host. */
export function failInstall({ failingScripts }: SimHost): Repair {
    failingScripts.set("install-service", "no space left on device");
    return () => failingScripts.clear();
}

export function failImagePull({ missingImages }: SimHost, image: string): Repair {
    missingImages.add(image);
    return () => void missingImages.delete(image);
}

/** Adds a pod whose disruption budget allows no eviction. */
export function blockDrain(host: SimHost, sim: Simulation): Repair {
    const { metadata } = sim.addPod(host.kubeletName ?? host.name, { name: `db-${host.name}`, blocked: true });
    return () => sim.world.runAtomically(() => sim.cluster.store.delete(RESOURCES.pods, metadata.name, "default"));
}
